import type { Configuration } from "../../../../raft/entry.ts";
import type { Message, PeerId, RequestVote } from "../../../../raft/message.ts";
import { isMajorityOf } from "../../reference/configuration.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** Checks Election Safety (Figure 3, §5.2): a term has at most one leader incarnation, and peers follow no other. */
export class ElectionSafety {
  readonly #leaders = new Map<number, string>();
  readonly #ids = new Map<number, PeerId>();

  /** A process leads in its term. @returns false if that was already known. */
  leads(subject: Subject): boolean {
    const { currentTerm } = subject.raft;
    const name = nameOf(subject);
    const known = this.#leaders.get(currentTerm);
    if (known === name) return false;
    expectThat(known === undefined, "election safety", () => `${known} and ${name} both lead in term ${currentTerm}`);
    this.#leaders.set(currentTerm, name);
    this.#ids.set(currentTerm, subject.id);
    return true;
  }

  /**
   * Checks that the leader that a process follows was elected in its term. Messages of older terms must not count
   * (§5.1).
   */
  follows(subject: Subject): void {
    const { currentTerm, leader } = subject.raft;
    const elected = this.#ids.get(currentTerm);
    expectThat(leader === undefined || leader === elected, "election safety", () => {
      return `${nameOf(subject)} follows ${leader} in term ${currentTerm}; the elected leader is ${elected ?? "nobody"}`;
    });
  }
}

/** A candidate's last entry, and the peers that have voted for it. */
interface Campaign extends Pick<RequestVote, "lastLogIndex" | "lastLogTerm"> {
  readonly voters: Set<PeerId>;
}

/**
 * Checks that a peer begins a new term only after a majority has granted it pre-votes (dissertation 9.6), so that a
 * peer that is partitioned, or has lost contact with its leader, does not disrupt the others. A TimeoutNow
 * replaces them for the next term, and only then may the requests be marked as a transfer (dissertation 3.10).
 */
export class GrantedPreVotes {
  readonly #granted = new Map<string, Set<PeerId>>();
  /** The campaigns that a leader has asked for, by term and peer. */
  readonly #invited = new Set<string>();
  /** The configuration of each campaign. The candidate may have another by the time its requests are sent. */
  readonly #configurations = new Map<string, Configuration>();

  /** A process is a candidate. */
  campaigns({ id, raft }: Subject): void {
    this.#configurations.set(`${raft.currentTerm} ${id}`, raft.configuration);
  }

  sends(subject: Subject, to: PeerId, message: Message): void {
    if (message.type === "TimeoutNow") this.#invited.add(`${message.term + 1} ${to}`);
    if (message.type === "PreVoteReply" && message.voteGranted) {
      const key = `${message.proposedTerm} ${to}`;
      const granted = this.#granted.get(key) ?? new Set();
      this.#granted.set(key, granted.add(subject.id));
    }
    if (message.type !== "RequestVote") return;
    const { term } = message;
    const key = `${term} ${subject.id}`;
    if (message.isTransfer === true) {
      expectThat(this.#invited.has(key), "asks before it campaigns", () => {
        return `${nameOf(subject)} campaigns in term ${term} as the target of a transfer, but was sent no TimeoutNow`;
      });
      return;
    }
    const willing = [subject.id, ...(this.#granted.get(key) ?? [])];
    const configuration = this.#configurations.get(key) ?? subject.raft.configuration;
    expectThat(isMajorityOf(configuration, willing), "asks before it campaigns", () => {
      return `${nameOf(subject)} campaigns in term ${term} with only the pre-votes of ${willing.join(" ")}`;
    });
  }
}

/**
 * Checks votes:
 * - A peer votes once in a term, even if it crashes (Figure 2, RequestVote 2; `votedFor` is persistent state).
 * - A peer does not vote for a candidate whose log is behind its own (§5.4.1).
 * - A leader has the votes of a majority (§5.2).
 *
 * A vote counts when the reply is sent. A candidate votes for itself when it sends its first RequestVote.
 */
export class Votes {
  readonly #votes = new Map<string, PeerId>();
  readonly #campaigns = new Map<string, Campaign>();

  sends(subject: Subject, to: PeerId, message: Message): void {
    if (message.type === "RequestVote") {
      this.#vote(subject, message.term, subject.id);
      const key = `${message.term} ${subject.id}`;
      if (!this.#campaigns.has(key)) this.#campaigns.set(key, { ...message, voters: new Set() });
    }
    if (message.type === "RequestVoteReply" && message.voteGranted) {
      this.#vote(subject, message.term, to);
      this.#count(subject, message.term, to);
    }
  }

  /** A process leads in its term. */
  leads(subject: Subject): void {
    const { currentTerm, configuration } = subject.raft;
    const votes = [subject.id, ...(this.#campaigns.get(`${currentTerm} ${subject.id}`)?.voters ?? [])];
    expectThat(isMajorityOf(configuration, votes), "election safety", () => {
      return `${nameOf(subject)} leads in term ${currentTerm}, with the votes of ${votes.join(" ")}; the voters are ${configuration.voters.join(" ")}`;
    });
  }

  #vote(voter: Subject, term: number, candidate: PeerId): void {
    const key = `${term} ${voter.id}`;
    const known = this.#votes.get(key);
    expectThat(known === undefined || known === candidate, "one vote a term", () => {
      return `${nameOf(voter)} votes for ${candidate} in term ${term}, but has already voted for ${known}`;
    });
    this.#votes.set(key, candidate);
    const { currentTerm, votedFor } = voter.image;
    // With a later term on its disk, the peer will not vote in this one again.
    const isSafe = currentTerm > term || (currentTerm === term && votedFor === candidate);
    expectThat(isSafe, "persist before you answer", () => {
      return `${nameOf(voter)} votes for ${candidate} in term ${term}; its disk has a vote for ${votedFor} in ${currentTerm}`;
    });
  }

  #count(voter: Subject, term: number, candidate: PeerId): void {
    const campaign = this.#campaigns.get(`${term} ${candidate}`);
    expectThat(campaign !== undefined, "election safety", () => {
      return `${nameOf(voter)} votes for ${candidate} in term ${term}, which is not a candidate in that term`;
    });
    const { lastIndex, lastTerm } = voter.image;
    const { lastLogIndex, lastLogTerm } = campaign;
    const isUpToDate = lastLogTerm > lastTerm || (lastLogTerm === lastTerm && lastLogIndex >= lastIndex);
    // Entries of the vote's own term arrived from the elected leader after the vote, perhaps in the same iteration.
    expectThat(isUpToDate || lastTerm >= term, "leader completeness", () => {
      const logs = `${lastLogIndex} of term ${lastLogTerm}, its own with ${lastIndex} of term ${lastTerm}`;
      return `${nameOf(voter)} votes in term ${term} for ${candidate}, whose log ends with ${logs}`;
    });
    campaign.voters.add(voter.id);
  }
}
