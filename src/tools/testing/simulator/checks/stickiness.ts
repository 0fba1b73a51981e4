import type { Message, PeerId } from "../../../../raft/message.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** A peer's promise not to help replace a leader. */
interface LeaderPromise {
  readonly leader: PeerId;
  readonly term: number;
  /** The incarnation of the process that made the promise. */
  readonly incarnation: number;
  /** The loop iteration in which it was made. */
  readonly iteration: Subject["current"];
  readonly until: number;
}

/**
 * Checks leader stickiness: after acknowledging a leader's entries, a peer neither campaigns nor grants pre-votes for
 * the shortest election timeout (dissertation 4.2.3, 6.4.1). The time is measured on the peer's own clock, and a
 * restart does not release the promise. The leader's death does. So does a later term, which cannot begin before a
 * majority has been released. A campaign that the leader has asked for is exempt.
 */
export class Stickiness {
  readonly #forMs: number;
  /** The terms of leaders whose processes are alive. */
  readonly #leaders = new Map<PeerId, number>();
  /** The latest incarnation of each peer whose death others may know of. It may still be lingering without its disk. */
  readonly #ended = new Map<PeerId, number>();
  readonly #stickiness = new Map<PeerId, LeaderPromise>();

  /** @param forMs the shortest election timeout. */
  constructor(forMs: number) {
    this.#forMs = forMs;
  }

  leads({ id, incarnation, raft }: Subject): void {
    if (incarnation > (this.#ended.get(id) ?? 0)) this.#leaders.set(id, raft.currentTerm);
  }

  /** A process has died. Others may learn of it at any time. */
  died({ id, incarnation }: Pick<Subject, "id" | "incarnation">): void {
    this.#ended.set(id, incarnation);
    this.#leaders.delete(id);
  }

  sends(subject: Subject, to: PeerId, message: Message): void {
    if (message.type === "AppendEntriesReply" && message.success && this.#leaders.get(to) === message.term) {
      const { current: iteration, incarnation } = subject;
      const until = iteration.since + this.#forMs;
      this.#stickiness.set(subject.id, { leader: to, term: message.term, incarnation, iteration, until });
    } else if (message.type === "PreVote" || (message.type === "RequestVote" && message.isTransfer !== true)) {
      this.#check(subject, message.term - 1, "campaigns");
    } else if (message.type === "PreVoteReply" && message.voteGranted) {
      this.#check(subject, message.term, `helps ${to}`);
    }
  }

  #check(subject: Subject, term: number, what: string): void {
    const promise = this.#stickiness.get(subject.id);
    // The messages of one iteration to different peers are sent in any order.
    if (promise?.term !== term || promise.iteration === subject.current || this.#leaders.get(promise.leader) !== term)
      return;
    // A process that has lost its disk to a successor is not bound by the successor's promises.
    if (subject.incarnation < promise.incarnation) return;
    const { leader, until } = promise;
    const now = subject.now();
    expectThat(now >= until, "stands by its leader", () => {
      return `${nameOf(subject)} ${what} in term ${term}, and has promised ${leader} to wait ${until - now} ms more`;
    });
  }
}
