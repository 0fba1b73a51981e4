import { MAX_PAGE } from "../../services/object/common/limits.ts";
import { classIn, QUEUE_MARK, queueIn } from "../../services/object/common/object-names.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import type { KeyedTimer, TimerPage } from "../../services/object/store/protocol.ts";
import { errorOf, originOf, stackOf } from "../../services/object/store/work/work-filter.ts";
import type { WorkFilter } from "../../services/object/store/work/work-protocol.ts";
import { indented, jsonOf, printable } from "./printable.ts";

/** How many different errors of a queue or class are counted, since each may have an id of its own, and how many are shown. */
const MAX_COUNTED = 10_000;
const MAX_SHOWN = 5;

const FRAME = /^ {4}at /;

/** The failed tasks of a queue, or timers of a class, that have the same error. */
interface Group {
  readonly count: number;
  readonly latest: KeyedTimer;
}

/**
 * The failed work of a queue or class, grouped by error, the most frequent first.
 * @param owner the name of a class, or the pseudo-object of a queue.
 * @param total how many have failed.
 */
export async function* showFailures(stored: StoredObjects, owner: string, total: number): AsyncGenerator<string> {
  if (total === 0) return;
  const [kind, className, title] = owner.startsWith(QUEUE_MARK)
    ? (["task", classIn(owner), `the queue ${queueIn(owner)}`] as const)
    : (["timer", owner, owner || '""'] as const);
  const groups = await groupsOf(stored, { kind, class: className, state: "failed" });
  yield `\nfailed ${kind}s of ${printable(title)}, by error:\n`;
  for (const group of groups) yield groupInText(kind, group);
  const others = groups.reduce((rest, { count }) => rest - count, total);
  if (others > 0) yield `  ${others} more with other errors, which --export shows\n`;
}

async function groupsOf(stored: StoredObjects, filter: WorkFilter): Promise<Group[]> {
  const groups = new Map<string | undefined, Group>();
  const timeOf = ([, , { failedAt = 0 }]: KeyedTimer) => failedAt;
  for (let from: string | undefined = ""; from !== undefined;) {
    // Whether work has failed does not depend on the time.
    const page: TimerPage = await stored.ask({ ask: "list work", filter, from, now: 0, limit: MAX_PAGE });
    for (const work of page.timers) {
      const error = errorOf(work[0], work[2]);
      const { count = 0, latest = work } = groups.get(error) ?? {};
      if (count === 0 && groups.size === MAX_COUNTED) continue;
      // The input may be large, and is not shown.
      const [object, key, record] = timeOf(work) > timeOf(latest) ? work : latest;
      groups.set(error, { count: count + 1, latest: [object, key, { ...record, given: "" }] });
    }
    from = page.next;
  }
  return [...groups.values()].sort((one, other) => other.count - one.count).slice(0, MAX_SHOWN);
}

function groupInText(kind: string, { count, latest: [object, key, work] }: Group): string {
  const time = work.failedAt === undefined ? "" : ` at ${new Date(work.failedAt).toISOString()}`;
  const amount = count === 1 ? `1 ${kind}${time}` : `${count} ${kind}s, ${time ? `the latest${time}` : "such as"}`;
  const origin = originOf(object, work);
  const name = `${origin?.class ? `${origin.class} ${jsonOf(origin.id)}, ` : ""}${kind} ${jsonOf(key)}`;
  const lines = [`${name}: ${errorOf(object, work) ?? ""}`, ...framesOf(stackOf(object, work) ?? "")];
  return `  ${amount}:\n    ${indented(lines.join("\n"), 6)}\n`;
}

/** In the stack of a timer, the last frame may open the list of the error's properties. */
function framesOf(stack: string): string[] {
  return stack
    .split("\n")
    .filter((line) => FRAME.test(line))
    .map((line) => line.trim().replace(/ \{$/, ""));
}
