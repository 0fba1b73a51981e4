import { RaftError } from "../../../base/errors/errors.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { valueInKey } from "../classes/index-key.ts";
import type { Group, IndexValue } from "../classes/index-types.ts";
import { MAX_INDEX_FIELDS, quote } from "../common/limits.ts";
import { checkPath, planRange, unlessRefused } from "../methods/plan-query.ts";
import { mergeSum } from "../store/indexes/exact-sum.ts";
import type { GroupRefusal, GroupTotals } from "../store/indexes/group-protocol.ts";
import type { CountStep, GroupQuery, GroupStep } from "../store/protocol.ts";
import { type AskIndex, roundedSum } from "./queries.ts";
import type { GroupOptions } from "./types.ts";

/** How many groups a result may have. */
const MAX_GROUPS = 10_000;

type Plan = Omit<GroupQuery, "before">;

/** @throws RaftError `ERR_INVALID_OPTION`, `ERR_LIMIT_EXCEEDED` */
export function planGroups(className: string, index: string, options: GroupOptions): Plan {
  const { by, sum } = options;
  if (!Array.isArray(by) || by.length === 0 || by.length > MAX_INDEX_FIELDS) {
    throw invalidOption("groups: by", `a list of 1 to ${MAX_INDEX_FIELDS} paths, such as ["month", "branch"]`, by);
  }
  return {
    ask: "groups",
    ...planRange(className, index, options),
    by: Array.from(by, (path) => checkPath("groups: by", path)),
    ...(sum !== undefined && { sum: checkPath("groups: sum", sum) }),
  };
}

/**
 * Runs the steps of a query, and adds up their changes.
 *
 * Invariant: after each step, `groups` has exactly the groups of the entries before `next`, in the step's version.
 * So once there are too many, the whole range has too many in that version, and the rest need not be read.
 * @throws as `sumAll` does; TypeError or RaftError `ERR_LIMIT_EXCEEDED` for stored values that cannot be a key.
 */
export async function groupAll(ask: AskIndex, plan: Plan): Promise<Group[]> {
  const groups = new Map<string, GroupTotals>();
  let before: CountStep | undefined;
  do {
    const answer = await ask({ ...plan, before });
    if (isGroupRefusal(answer)) throw keyError(answer, plan);
    const { isFirst, changes, ...step } = unlessRefused(answer, plan) as GroupStep;
    if (isFirst) groups.clear();
    for (const change of changes) applyChange(groups, change);
    if (groups.size > MAX_GROUPS) throw tooManyGroups(plan);
    before = step;
  } while (before.next !== undefined);
  return [...groups.keys()].sort().map((key) => decodeGroup(groups.get(key) as GroupTotals, plan));
}

function applyChange(groups: Map<string, GroupTotals>, change: GroupTotals): void {
  const group = groups.get(change.key);
  if ((group?.count ?? 0) + change.count <= 0) groups.delete(change.key);
  else if (group === undefined) groups.set(change.key, change);
  else {
    group.count += change.count;
    if (group.sum !== undefined && change.sum !== undefined) mergeSum(group.sum, change.sum);
  }
}

function decodeGroup({ key, count, sum }: GroupTotals, { by, sum: path }: Plan): Group {
  const values = by.map((_, position) => valueInKey(key, position) as IndexValue);
  return { key: values, count, ...(path !== undefined && { sum: roundedSum(sum, path) }) } as Group;
}

function isGroupRefusal(answer: object): answer is GroupRefusal {
  return "refusal" in answer && (answer.refusal === "no key" || answer.refusal === "long key");
}

function keyError({ refusal, id, problem }: GroupRefusal, { class: className }: Plan): Error {
  const message = `${className} ${quote(id)} cannot be grouped: ${problem}`;
  const remedy = "Change that object, or leave it out with a filter";
  if (refusal === "long key") {
    return new RaftError("ERR_LIMIT_EXCEEDED", `${message}; group by a shorter field, such as an id. ${remedy}`);
  }
  const rule =
    "`by` takes strings, numbers, bigints, booleans, dates and null, and a list only in an index with `each`";
  return new TypeError(`${message}; ${rule}. ${remedy}`);
}

function tooManyGroups({ class: className, by }: Plan): RaftError {
  const problem = `${className} has more than ${MAX_GROUPS} groups by ${by.join(", ")}`;
  const advice =
    "narrow the query with where, from, to or filter, or group by fields with fewer values, such as a month instead of a date";
  return new RaftError("ERR_LIMIT_EXCEEDED", `${problem}: ${advice}`);
}
