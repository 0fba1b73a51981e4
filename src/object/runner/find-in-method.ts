import { RaftError } from "../../base/errors.ts";
import { entryOf, matches, placementsOf } from "../classes/index-key.ts";
import type { Found, IndexPage } from "../classes/index-types.ts";
import { idIn } from "../common/object-names.ts";
import { fieldsOf, type PagePlan, refusalError, restOf } from "../methods/plan-query.ts";
import { copyExactly } from "../state/exact-copy.ts";
import type { Fields } from "../state/properties.ts";
import type { FindQuery, FoundPage, IndexRefusal, StoredIndex } from "../store/protocol.ts";
import type { Classes } from "../values/classes.ts";
import { defineField } from "../values/decoder.ts";
import type { CachedObject } from "./cached-object.ts";
import { readerOf } from "./instance-reader.ts";

/** How many steps of the store one page may take. */
const MAX_STEPS = 10;

/** What a query needs of the running call. */
export interface FindContext {
  /** Undefined if the store has no such index. */
  readonly index: StoredIndex | undefined;
  readonly classes: Classes;
  /** The objects of the class whose instances, or whose absence, override what the store has. */
  readonly changed: ReadonlyMap<CachedObject, object | undefined>;
  /** The store's answer in the batch's version. @throws to interrupt the call. */
  readonly ask: (query: FindQuery) => FoundPage | IndexRefusal;
  /** See `Transaction.abort`. */
  readonly abort: (error: Error) => Error;
}

interface Match {
  readonly entry: string;
  readonly copy: () => Found<Fields>;
}

/**
 * A full page of an index as the running call sees it: the store's entries, merged with those of the objects that the batch
 * has changed.
 * @throws RaftError `ERR_LIMIT_EXCEEDED`, and the errors of refusals.
 */
export function findInMethod({ query, cursorOf }: PagePlan, context: FindContext): IndexPage<Fields> {
  const { limit, reverse, select } = query;
  const isBefore = (one: string, other: string) => (reverse ? one > other : one < other);
  const overridden = new Set(Array.from(context.changed.keys(), ({ name }) => idIn(name)));
  const all = ownMatches(query, context);
  let rest: FindQuery = { ...query, ask: "search", limit: limit + overridden.size };
  for (let step = 0; step < MAX_STEPS; step++) {
    const answer = context.ask(rest);
    if ("refusal" in answer) throw context.abort(refusalError(answer, query));
    for (const [id, text, entry = ""] of answer.items) {
      if (!overridden.has(id))
        all.push({ entry, copy: () => ({ id, fields: fieldsOf(text, select, context.classes) }) });
    }
    const { last } = answer;
    const known = last === undefined ? all : all.filter(({ entry }) => !isBefore(last, entry));
    if (last !== undefined && known.length < limit) {
      rest = restOf(rest, last);
      continue;
    }
    const page = known.sort((one, other) => (isBefore(one.entry, other.entry) ? -1 : 1)).slice(0, limit);
    const hasMore = last !== undefined || known.length > limit;
    return { items: page.map(({ copy }) => copy()), next: hasMore ? cursorOf(page.at(-1)?.entry ?? "") : undefined };
  }
  const problem = `find: the index ${query.index} of ${query.class} gives neither a full page nor its end within ${MAX_STEPS} steps`;
  const advice = "narrow the query with `where`, or add an index that has the fields of the filter";
  throw context.abort(new RaftError("ERR_LIMIT_EXCEEDED", `${problem} of up to 1,000 entries or 1 MiB: ${advice}`));
}

function ownMatches({ from, to, filter, select }: FindQuery, { index, classes, changed }: FindContext): Match[] {
  const found: Match[] = [];
  for (const [{ name }, instance] of changed) {
    if (index === undefined || instance === undefined) continue;
    const [id, reader] = [idIn(name), readerOf(instance, classes)];
    for (const placement of placementsOf(index, reader)) {
      const entry = entryOf(placement, id);
      if (placement.problem !== undefined || entry < from || entry >= to) continue;
      if (filter !== undefined && !matches(filter, reader.valueAt)) break;
      found.push({ entry, copy: () => ({ id, fields: copyOf(instance as Fields, select, classes) }) });
    }
  }
  return found;
}

function copyOf(instance: Fields, select: readonly string[] | undefined, classes: Classes): Fields {
  const names = Object.keys(instance).filter((name) => select?.includes(name) !== false);
  const fields: Fields = {};
  const values = copyExactly(
    names.map((name) => instance[name]),
    classes,
    instance,
    fields,
  );
  for (const [at, name] of names.entries()) defineField(fields, name, values[at]);
  return fields;
}
