import type { PeerId } from "../../../../raft/message.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** Checks that a leader aborts a transfer after an election timeout, since commands wait for it (dissertation 3.10). */
export class Transfers {
  readonly #heartbeatMs: number;
  readonly #open = new WeakMap<Subject, { readonly to: PeerId; readonly since: number }>();

  /** @param heartbeatMs how long the leader may take to notice that the shortest election timeout has passed. */
  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  /** A loop iteration has ended. */
  check(subject: Subject): void {
    const { transferTarget: to, electionMs } = subject.raft;
    const open = this.#open.get(subject);
    if (to === undefined) this.#open.delete(subject);
    else if (open?.to !== to) this.#open.set(subject, { to, since: subject.now() });
    else {
      const ms = subject.current.since - open.since;
      expectThat(
        ms <= electionMs[0] + this.#heartbeatMs,
        "liveness",
        () => `${nameOf(subject)} still transfers to ${to} after ${ms} ms`,
      );
    }
  }
}
