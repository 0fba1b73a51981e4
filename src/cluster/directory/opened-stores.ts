import { isQuorum } from "../../raft/quorum.ts";

/**
 * The peers that have opened their stores during a start. Until they can elect a leader, no log changes, and the start
 * may be refused because its stores do not belong together. So what one folder knows must not yet spread to the others.
 */
export class OpenedStores {
  /** The voters in the latest configuration of each peer's log. */
  readonly #voters = new Map<string, readonly string[]>();

  /** Whether any of them could win an election among them. */
  get canElect(): boolean {
    return [...this.#voters.values()].some((voters) => isQuorum(voters, (id) => this.#voters.has(id)));
  }

  /** Does nothing once they can elect a leader, so that `canElect` stays true. */
  add(id: string, voters: readonly string[]): void {
    if (!this.canElect) this.#voters.set(id, voters);
  }
}
