import { decodeFrame, forEachFrame, type Packet } from "../../../actors/transport/wire.ts";
import type { PeerId } from "../../../raft/message.ts";
import { majority } from "../../../raft/quorum.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** An allowance for the time that passes during a turn, in milliseconds. */
const SLACK_MS = 50;

/**
 * Checks that a process campaigns only with pre-votes of a majority that arrived during one attempt (dissertation 9.6).
 * An attempt lasts no longer than the longest election timeout, since a peer that granted its pre-vote earlier may hear
 * a leader by now. Each process has a check of its own.
 */
export class PreVotes {
  readonly #peers: number;
  readonly #maxAttemptMs: number;
  /** The peers whose pre-votes for the next term have arrived, with the times when the process took them. */
  readonly #heard = new Map<PeerId, number>();
  #term: number | undefined;

  constructor({ peers, electionMs }: { peers: number; electionMs: readonly [number, number] }) {
    this.#peers = peers;
    this.#maxAttemptMs = electionMs[1] + SLACK_MS;
  }

  /** A turn begins. Must be called before its mail is handed in. */
  begins({ raft }: Subject): void {
    if (raft.currentTerm !== this.#term) this.#heard.clear();
    this.#term = raft.currentTerm;
  }

  /** The process takes a packet. */
  hears({ from, bytes }: Packet, at: number): void {
    forEachFrame(bytes, (type, start, end) => {
      if (type !== "PreVoteReply") return;
      const message = decodeFrame(bytes, type, start, end);
      if (message.type !== "PreVoteReply" || !message.voteGranted) return;
      if (message.proposedTerm === (this.#term ?? 0) + 1) this.#heard.set(from, at);
    });
  }

  /** The turn that began at the time `began` has ended. */
  ends(subject: Subject, began: number): void {
    const { currentTerm, votedFor } = subject.raft;
    if (currentTerm === (this.#term ?? 0) + 1 && votedFor === subject.id) {
      const count = 1 + this.#heard.size;
      expectThat(count >= majority(this.#peers), "asks before it campaigns", () => {
        return `${nameOf(subject)} campaigns in term ${currentTerm}; in this attempt ${count} of ${this.#peers} would vote for it`;
      });
    }
    for (const [from, at] of this.#heard) if (began - at > this.#maxAttemptMs) this.#heard.delete(from);
  }
}
