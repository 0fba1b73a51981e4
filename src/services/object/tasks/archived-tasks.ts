import { classIn, queueObject } from "../common/object-names.ts";
import type { ArchiveGate } from "../executor/archive-gate.ts";
import { ask, type Reader } from "../executor/store-reads.ts";
import type { Exchanged, Needs, Task, View } from "../store/protocol.ts";

/** No store has this version, so a view lists no changes since. */
const NO_VERSION = "-";

/** The first tasks of a queue that are due by a time. @throws RaftError as `Session.read` does. */
export async function readDue(
  session: Reader,
  queue: string,
  due: Pick<Needs, "dueBy" | "lease">,
  signal: AbortSignal,
) {
  const needs = { objects: [], receipts: [], classes: [classIn(queueObject(queue))], ...due };
  const query = { ask: "view", since: NO_VERSION, ...needs } as const;
  const { timers } = await ask<View>(session, query, { signal });
  return timers.map(([, key, task]) => [key, task as Task] as const);
}

/**
 * The first due tasks of a queue, found before a wait for the archive, so that a restore contains them. With `archive.wait`
 * a worker runs only these.
 *
 * A command cannot name the tasks that it leases. The worker therefore dates it at `dueBy`, which leaves out the tasks that
 * have become due during the wait. A later command can still put another before them, such as the next task of a group.
 */
export class ArchivedTasks {
  /** When the last of them was due, on the wall clock. */
  readonly dueBy: number;
  #keys: Set<string>;

  /** @param now on the wall clock. @throws RaftError as `Session.read` and `ArchiveGate.beforeWork` do. */
  static async find(
    session: Reader,
    gate: ArchiveGate,
    queue: string,
    now: number,
    signal: AbortSignal,
  ): Promise<ArchivedTasks> {
    const tasks = await readDue(session, queue, { dueBy: now }, signal);
    if (tasks.length > 0) await gate.beforeWork(signal);
    const [, last] = tasks.at(-1) ?? [];
    return new ArchivedTasks(new Set(tasks.map(([key]) => key)), last?.due ?? now);
  }

  private constructor(keys: Set<string>, dueBy: number) {
    this.#keys = keys;
    this.dueBy = dueBy;
  }

  /** How many of them may be left. */
  get count(): number {
    return this.#keys.size;
  }

  /** Forgets those that now come after another task, since leasing that one would use up the queue's rate. */
  async recheck(session: Reader, queue: string, signal: AbortSignal): Promise<void> {
    const keys = (await readDue(session, queue, { dueBy: this.dueBy }, signal)).map(([key]) => key);
    const other = keys.findIndex((key) => !this.#keys.has(key));
    this.#keys = new Set(other < 0 ? keys : keys.slice(0, other));
  }

  /** Splits the tasks that a command has leased into those that may run, and the others. */
  take({ leased, nextDue }: Exchanged): Readonly<Record<"runnable" | "others", Exchanged["leased"]>> {
    const runnable = leased.filter(([key]) => this.#keys.has(key));
    const others = leased.filter(([key]) => !this.#keys.delete(key));
    // Other workers have taken the rest.
    if (others.length > 0 || (nextDue ?? Number.POSITIVE_INFINITY) > this.dueBy) this.#keys.clear();
    return { runnable, others };
  }
}
