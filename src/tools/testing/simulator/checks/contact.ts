import type { PeerId } from "../../../../raft/message.ts";
import type { RaftOptions } from "../../../../raft/options.ts";
import { isMajorityOf } from "../../reference/configuration.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** An allowance for the time that passes during a loop iteration, in milliseconds. */
const SLACK_MS = 50;

/**
 * Checks that a leader without contact to a majority steps down within an election timeout and a heartbeat
 * (dissertation 6.2), or as long after its next probe if it may sleep.
 * Otherwise clients would wait for it forever. There is one instance per process.
 */
export class Contact {
  /** The time that a leader has beyond its current election timeout. */
  readonly #graceMs: number;
  /** When the process last received a message from each of the other peers. */
  readonly #heard = new Map<PeerId, number>();
  /** When the process began its first iteration as leader. Undefined if it is not the leader. */
  #leadsSince: number | undefined;

  constructor({ heartbeatMs, electionMs, probeMs = 0 }: Pick<RaftOptions, "heartbeatMs" | "electionMs" | "probeMs">) {
    // A leader may fall asleep when a follower's last reply is an election timeout old.
    const sleepMs = probeMs > 0 ? electionMs[1] + probeMs : 0;
    this.#graceMs = sleepMs + heartbeatMs + SLACK_MS;
  }

  /** The process receives a message from a peer. */
  receives(from: PeerId, at: number): void {
    this.#heard.set(from, at);
  }

  /** A loop iteration begins. */
  begins({ raft }: Subject, at: number): void {
    if (raft.role !== "leader") this.#leadsSince = undefined;
    else this.#leadsSince ??= at;
    // After a pause or a jump of its clock, a sleeping leader sends its probe late, and must still await the replies.
    const lateMs = raft.role === "leader" && raft.isQuiescent ? at - raft.wakeAt : 0;
    if (lateMs > 0) for (const [from, heardAt] of this.#heard) this.#heard.set(from, heardAt + lateMs);
  }

  /** The iteration that began at the time `began` has ended. */
  ends(subject: Subject, began: number): void {
    const withinMs = subject.raft.electionMs[1] + this.#graceMs;
    const since = this.#leadsSince;
    if (since === undefined || subject.raft.role !== "leader" || began - since <= withinMs) return;
    const heard = [subject.id];
    for (const [from, at] of this.#heard) if (began - at <= withinMs) heard.push(from);
    expectThat(isMajorityOf(subject.raft.configuration, heard), "steps down without a majority", () => {
      return `${nameOf(subject)} leads in term ${subject.raft.currentTerm}, but has heard from only ${heard.slice(1).join(" ") || "nobody"} in ${withinMs} ms`;
    });
  }
}
