import { decodeFrame, forEachFrame, type Packet } from "../../../../actors/transport/wire.ts";
import type { Configuration } from "../../../../raft/entry.ts";
import type { PeerId } from "../../../../raft/message.ts";
import { isMajorityOf } from "../../reference/configuration.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** An allowance for the time that passes during a loop iteration, in milliseconds. */
const SLACK_MS = 50;

/**
 * Checks that a process campaigns only with a majority of pre-votes that arrived during one attempt (dissertation 9.6).
 * An attempt lasts no longer than the longest election timeout, since a peer that granted its pre-vote earlier may have
 * heard from a leader by now. There is one instance per process.
 */
export class PreVotes {
  /** The peers whose pre-votes for the next term have arrived, with the times when the process received them. */
  readonly #heard = new Map<PeerId, number>();
  #term: number | undefined;
  /** The configuration at the beginning of the iteration. */
  #configuration: Configuration = { voters: [] };
  /** Whether a TimeoutNow arrived in this iteration. It replaces the pre-votes (dissertation 3.10). */
  #isInvited = false;

  /** A loop iteration begins. Must be called before the inbox is drained. */
  begins({ raft }: Subject): void {
    if (raft.currentTerm !== this.#term) this.#heard.clear();
    this.#term = raft.currentTerm;
    this.#configuration = raft.configuration;
    this.#isInvited = false;
  }

  /** The process receives a packet. */
  receives({ from, bytes }: Packet, at: number): void {
    forEachFrame(bytes, (type, start, end) => {
      this.#isInvited ||= type === "TimeoutNow";
      if (type !== "PreVoteReply") return;
      const message = decodeFrame(bytes, type, start, end);
      if (message.type !== "PreVoteReply" || !message.voteGranted) return;
      if (message.proposedTerm === (this.#term ?? 0) + 1) this.#heard.set(from, at);
    });
  }

  /** The iteration that began at the time `began` has ended. */
  ends(subject: Subject, began: number): void {
    const { currentTerm, votedFor, configuration, electionMs } = subject.raft;
    if (currentTerm === (this.#term ?? 0) + 1 && votedFor === subject.id && !this.#isInvited) {
      const willing = [subject.id, ...this.#heard.keys()];
      expectThat(
        isMajorityOf(this.#configuration, willing) || isMajorityOf(configuration, willing),
        "asks before it campaigns",
        () => {
          return `${nameOf(subject)} campaigns in term ${currentTerm}; in this attempt only ${willing.join(" ")} would vote for it`;
        },
      );
    }
    for (const [from, at] of this.#heard) if (began - at > electionMs[1] + SLACK_MS) this.#heard.delete(from);
  }
}
