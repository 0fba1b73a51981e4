import { classIn, QUEUE_MARK, queueIn } from "../common/object-names.ts";
import { TIMER_PREFIX } from "../store/keys.ts";
import type { Task } from "../store/protocol.ts";
import { splitKey } from "../store/records.ts";
import { firstDue, type StoredTimer } from "../store/work/timers.ts";
import { addressOf } from "./object-line.ts";
import type { StoredObjects } from "./stored-objects.ts";

/** The overdue timers of a class, or tasks of a queue. All but `count` describes the one that was due first. */
export type Overdue = ({ readonly class: string; readonly id: string } | { readonly queue: string }) & {
  readonly key: string;
  readonly count: number;
  /** When it was first due, in milliseconds since 1970. */
  readonly since: number;
  readonly overdueSeconds: number;
  /** What its last attempt has thrown. */
  readonly error?: string;
};

/** The work that was first due before `now` and is still pending, the most overdue first. It reads all timers and tasks. */
export async function overdueWork(stored: StoredObjects, now: number): Promise<Overdue[]> {
  const byClass = new Map<
    string,
    { count: number; first: { object: string; key: string; since: number; error?: string } }
  >();
  for await (const page of stored.records(TIMER_PREFIX)) {
    for (const [storeKey, record] of page) {
      const [, timer] = record as StoredTimer;
      const since = firstDue(timer);
      if (since === null || since >= now || (timer as Task).isCancelled) continue;
      const [object, key] = splitKey(TIMER_PREFIX, storeKey);
      const className = classIn(object);
      const one = { object, key, since, ...(timer.error !== undefined && { error: timer.error }) };
      const { count = 0, first = one } = byClass.get(className) ?? {};
      byClass.set(className, { count: count + 1, first: since < first.since ? one : first });
    }
  }
  return Array.from(byClass.values(), ({ count, first: { object, key, ...first } }) => {
    const owner = object.startsWith(QUEUE_MARK) ? { queue: queueIn(object) } : addressOf(object);
    return { ...owner, key, count, overdueSeconds: (now - first.since) / 1_000, ...first };
  }).sort((one, other) => one.since - other.since);
}
