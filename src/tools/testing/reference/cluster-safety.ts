import { type Entry, type PlainLog, sameValue } from "./plain-log.ts";
import { demand } from "./rules.ts";
import type { Server } from "./server.ts";

/**
 * Checks the elections and commits of the cluster as a whole (Figure 3). The records are read one incarnation after
 * another, not chronologically, so these checks must not depend on the order.
 */
export class ClusterSafety {
  readonly #leaders = new Map<number, { readonly id: string; readonly log: PlainLog }>();
  /** The candidates that were voted for, by voter and term. */
  readonly #votes = new Map<string, string>();
  readonly #committed = new Map<number, Entry>();
  /** The commit index that the leader of each term has reached. */
  readonly #leaderCommits = new Map<number, number>();

  /** A vote was sent. Across all its incarnations, a peer votes for only one candidate in a term. */
  voted(voter: string, term: number, candidate: string): void {
    const key = `${voter} ${term}`;
    const before = this.#votes.getOrInsert(key, candidate);
    demand(before === candidate, "oneVote", () => `it has voted for ${before} and for ${candidate} in term ${term}`);
  }

  /** A peer was elected. Checks Election Safety. */
  leads(id: string, term: number, log: PlainLog): void {
    const other = this.#leaders.get(term);
    demand(other === undefined, "oneLeader", () => `${other?.id} was elected in term ${term} too`);
    this.#leaders.set(term, { id, log: log.copy() });
  }

  /** A peer has committed the entries after `from`. Checks State Machine Safety. */
  committed({ log, commitIndex, role, currentTerm }: Server, from: number): void {
    for (let index = Math.max(from + 1, log.baseIndex + 1); index <= commitIndex; index++) {
      const entry = log.at(index);
      const known = this.#committed.get(index);
      if (entry === undefined) continue;
      demand(
        known === undefined || (known.term === entry.term && sameValue(known, entry.value)),
        "stateMachineSafety",
        () =>
          `entry ${index} of term ${entry.term} is committed, but another peer has committed one of term ${known?.term} there`,
      );
      if (known === undefined) this.#committed.set(index, entry);
    }
    if (role !== "leader") return;
    this.#leaderCommits.set(currentTerm, Math.max(this.#leaderCommits.get(currentTerm) ?? 0, commitIndex));
  }

  /**
   * Checks Leader Completeness: each leader began with all entries that earlier ones had committed.
   * @param blame is called with each leader and its term before they are checked.
   */
  checkLeaders(blame: (id: string, term: number) => void): void {
    for (const [term, { id, log }] of this.#leaders) {
      blame(id, term);
      for (const [earlier, index] of this.#leaderCommits) {
        const entry = this.#committed.get(index);
        if (earlier >= term || entry === undefined || index <= log.baseIndex) continue;
        const own = log.at(index);
        demand(
          own !== undefined && own.term === entry.term && sameValue(own, entry.value),
          "leaderCompleteness",
          () =>
            `it leads in term ${term} without entry ${index} of term ${entry.term}, committed in term ${earlier}; ` +
            `it has ${own === undefined ? `a log up to ${log.lastIndex}` : `one of term ${own.term}`}`,
        );
      }
    }
  }
}
