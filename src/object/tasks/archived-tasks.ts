import type { Session } from "../../client/session.ts";
import { classIn, queueObject } from "../common/object-names.ts";
import type { ArchiveGate } from "../executor/archive-gate.ts";
import { ask } from "../executor/store-reads.ts";
import { type Exchanged, STORE_FORMAT, type View } from "../store/protocol.ts";

/** No store has this version, so a view lists no changes since. */
const NO_VERSION = "-";

/**
 * The first due tasks of a queue, found before a wait for the archive, so that a restore contains them. With `archive.wait`
 * a worker runs only these.
 *
 * A command cannot name the tasks that it leases. The worker therefore dates it at `dueBy`, which leaves out the tasks that
 * have become due during the wait. A later commit can still add one that is due by then, and the worker releases that.
 */
export class ArchivedTasks {
  /** When the last of them was due, on the wall clock. */
  readonly dueBy: number;
  readonly #keys: Set<string>;

  /** @param now on the wall clock. @throws RaftError as `Session.read` and `ArchiveGate.beforeWork` do. */
  static async find(
    session: Pick<Session, "read">,
    gate: ArchiveGate,
    queue: string,
    now: number,
    signal: AbortSignal,
  ): Promise<ArchivedTasks> {
    const needs = { objects: [], receipts: [], classes: [classIn(queueObject(queue))], dueBy: now };
    const { timers } = await ask<View>(
      session,
      { ask: "view", since: NO_VERSION, format: STORE_FORMAT, ...needs },
      { signal },
    );
    if (timers.length > 0) await gate.beforeWork(signal);
    return new ArchivedTasks(new Set(timers.map(([, key]) => key)), timers.at(-1)?.[2].due ?? now);
  }

  private constructor(keys: Set<string>, dueBy: number) {
    this.#keys = keys;
    this.dueBy = dueBy;
  }

  /** How many of them may be left. */
  get count(): number {
    return this.#keys.size;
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
