import { classIn, idIn, QUEUE_MARK, queueIn } from "../common/object-names.ts";
import { TIMER_PREFIX } from "../store/keys.ts";
import type { Task } from "../store/protocol.ts";
import { firstDue, type StoredTimer } from "../store/timers.ts";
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
  const byClass = new Map<string, { count: number; first: { name: string; since: number; error?: string } }>();
  for await (const page of stored.records(TIMER_PREFIX)) {
    for (const [storeKey, record] of page) {
      const [, timer] = record as StoredTimer;
      const since = firstDue(timer);
      if (since === null || since >= now || (timer as Task).isCancelled) continue;
      const name = storeKey.slice(TIMER_PREFIX.length);
      const className = classIn(name.slice(0, name.indexOf("\0")));
      const one = { name, since, ...(timer.error !== undefined && { error: timer.error }) };
      const { count = 0, first = one } = byClass.get(className) ?? {};
      byClass.set(className, { count: count + 1, first: since < first.since ? one : first });
    }
  }
  return Array.from(byClass.values(), ({ count, first: { name, ...first } }) => {
    const end = name.indexOf("\0");
    const [object, key] = [name.slice(0, end), name.slice(end + 1)];
    const owner = object.startsWith(QUEUE_MARK)
      ? { queue: queueIn(object) }
      : { class: classIn(object), id: idIn(object) };
    return { ...owner, key, count, overdueSeconds: (now - first.since) / 1_000, ...first };
  }).sort((one, other) => one.since - other.since);
}
