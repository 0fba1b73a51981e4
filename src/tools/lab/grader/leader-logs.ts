/** An entry that a leader has created. There is one object for each index and term, which all logs share. */
export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly command: unknown;
  /** The peers that may have it: its creator, and those that it has reached. */
  readonly reached: Set<number>;
  /** Whether a leader may commit it. It need not: it may crash before it saves its own copy (dissertation §10.2.1). */
  isCommittable: boolean;
}

/** The leader of a term. */
export interface Leader {
  readonly peer: number;
  readonly term: number;
  /** By index, from the origin. It only grows (Leader Append-Only). */
  readonly log: Entry[];
  /** For each follower, the last index that it has acknowledged in this term. */
  readonly matchIndex: Map<number, number>;
}

/** The logs of all leaders of a run. By Log Matching (§5.3), every peer's log is a prefix of one of them. */
export class LeaderLogs {
  /** The place before the first entry. */
  readonly origin: Entry = { index: 0, term: 0, command: undefined, reached: new Set(), isCommittable: true };
  readonly #peers: number;
  readonly #leaders = new Map<number, Leader>();
  readonly #byIndex: Entry[][] = [[this.origin]];

  constructor(peers: number) {
    this.#peers = peers;
  }

  leaderOf(term: number): Leader | undefined {
    return this.#leaders.get(term);
  }

  /** The entries of all terms that were created at an index. */
  at(index: number): readonly Entry[] {
    return this.#byIndex[index] ?? [];
  }

  /** Whether the log that ends with `last` has the entry. */
  includes(last: Entry, entry: Entry): boolean {
    return entry.index <= last.index && this.#logOf(last)[entry.index] === entry;
  }

  /** The last entry that the leader's log shares with the log that ends with `last`. */
  lastShared(last: Entry, { log }: Leader): Entry {
    return this.#logOf(last).findLast((entry, index) => index <= last.index && log[index] === entry) ?? this.origin;
  }

  /** Adds a leader whose log ends with `last`. */
  elect(peer: number, term: number, last: Entry): Leader {
    const leader = { peer, term, log: this.#logOf(last).slice(0, last.index + 1), matchIndex: new Map() };
    this.#leaders.set(term, leader);
    return leader;
  }

  append({ peer, term, log }: Leader, command: unknown): void {
    const entry = { index: log.length, term, command, reached: new Set([peer]), isCommittable: false };
    log.push(entry);
    this.#byIndex[entry.index] = [...this.at(entry.index), entry];
  }

  /** §5.4.2: a leader may commit an entry of its own term that a majority has, and any entry that all servers have. */
  acknowledge({ peer, term, log, matchIndex }: Leader, follower: number, index: number): void {
    if (follower === peer || index <= (matchIndex.get(follower) ?? 0)) return;
    matchIndex.set(follower, index);
    const stored = [log.length - 1, ...matchIndex.values()].sort((one, other) => other - one);
    const byMajority = stored[Math.floor(this.#peers / 2)] ?? 0;
    const last = log[byMajority]?.term === term ? byMajority : (stored[this.#peers - 1] ?? 0);
    for (let entry = log[last]; entry?.isCommittable === false; entry = log[entry.index - 1])
      entry.isCommittable = true;
  }

  /** The log of the entry's creator, which may go on after it. */
  #logOf({ term }: Entry): readonly Entry[] {
    return this.#leaders.get(term)?.log ?? [this.origin];
  }
}
