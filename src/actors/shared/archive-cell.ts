const HIGHEST_COMMIT = 0;
const HAS_LEADER_COMMITTED = 1;
const HOLD = 2;
const HAS_PROPOSALS = 3;
const REQUIRED = 4;

/** What the peers and the archiver of a cluster tell each other, in shared memory. All words begin as 0. */
export class ArchiveCell {
  readonly buffer: SharedArrayBuffer;
  readonly #words: BigInt64Array;

  constructor(buffer = new SharedArrayBuffer(5 * BigInt64Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer;
    this.#words = new BigInt64Array(buffer);
  }

  /** See `ArchivedLog.committed`. */
  get committed(): number {
    const words = this.#words;
    return Atomics.load(words, HAS_LEADER_COMMITTED) === 0n ? 0 : Number(Atomics.load(words, HIGHEST_COMMIT));
  }

  /** See `ArchivedLog.required`. */
  get required(): number {
    return Math.min(this.committed, Number(Atomics.load(this.#words, REQUIRED)));
  }

  /**
   * Every peer calls this before it replies, since a former leader still acknowledges its commands.
   * @param isComplete whether the peer leads and has committed an entry of its term. Only such a peer is known to have
   * reached all that an earlier run has acknowledged (§8).
   * @param required the entries after this index are expendable, or were published before.
   */
  publishCommit(commitIndex: number, isComplete: boolean, required = commitIndex): void {
    // In this order, whoever sees the commit also sees whether it is required.
    this.#raise(REQUIRED, required);
    this.#raise(HIGHEST_COMMIT, commitIndex);
    if (isComplete) Atomics.store(this.#words, HAS_LEADER_COMMITTED, 1n);
  }

  #raise(word: number, value: number): void {
    const index = BigInt(value);
    for (let seen = Atomics.load(this.#words, word); seen < index;) {
      seen = Atomics.compareExchange(this.#words, word, seen, index);
    }
  }

  /** See `ArchivedLog.hasProposals`. */
  get hasProposals(): boolean {
    return Atomics.load(this.#words, HAS_PROPOSALS) === 1n;
  }

  /** A peer of a read-only owner calls this when it receives commands that are not expendable. */
  publishProposal(): void {
    Atomics.store(this.#words, HAS_PROPOSALS, 1n);
  }

  /** See `ArchivedLog.hold`. */
  get hold(): number {
    return Number(Atomics.load(this.#words, HOLD));
  }

  set hold(index: number) {
    Atomics.store(this.#words, HOLD, BigInt(Math.min(index, Number.MAX_SAFE_INTEGER)));
  }
}
