import { crc32 } from "../../../../base/bytes/crc32.ts";
import type { Save } from "../../../../raft/effects.ts";
import { type Configuration, type ConfigurationEntry, configurationIn, forEachEntry } from "../../../../raft/entry.ts";
import type { PeerId } from "../../../../raft/message.ts";
import type { StoredState } from "../../../../storage/store.ts";
import { expectThat } from "./violation.ts";

/** Identifies the content of an entry, and the term of the entry before it. */
interface EntryPrint {
  readonly checksum: number;
  readonly termBefore: number;
}

/** All entries that any disk ever held, by index and term. */
export class EntryRecord {
  readonly #prints = new Map<number, EntryPrint>();

  /**
   * Checks Log Matching (Figure 3, §5.3) by induction: two entries with the same index and term are equal, and so are
   * the terms of the entries before them. So all entries before them are equal too.
   */
  check(owner: PeerId, index: number, term: number, { checksum, termBefore }: EntryPrint): void {
    const key = term * 2 ** 32 + index;
    const known = this.#prints.get(key);
    if (known === undefined) {
      this.#prints.set(key, { checksum, termBefore });
      return;
    }
    expectThat(
      known.checksum === checksum && known.termBefore === termBefore,
      "log matching",
      () =>
        `${owner} writes an entry ${index} of term ${term} after one of term ${termBefore}; another one of that index ` +
        `and term ${known.checksum === checksum ? `follows one of term ${known.termBefore}` : "is a different one"}`,
    );
  }
}

/** What a peer's disk must hold after all saves. This image is independent of the store under test. */
export class DiskImage {
  readonly #owner: PeerId;
  readonly #record: EntryRecord;
  currentTerm = 0;
  votedFor: PeerId | undefined;
  /** The last entry that the snapshot covers. */
  snapshotIndex = 0;
  snapshotTerm = 0;
  lastIndex = 1;
  /** The incarnation of the latest process that owned the disk. */
  #incarnation = 0;
  /** The terms of entries, by index: valid from `snapshotIndex` to `lastIndex`. Entry 1 is the configuration. */
  readonly #terms: number[] = [0, 0];
  /** The configuration of entry 1 or of an installed snapshot. */
  #base: Configuration;
  /** The configurations in later entries. */
  #changes: ConfigurationEntry[] = [];

  constructor(owner: PeerId, record: EntryRecord, first: Configuration) {
    this.#base = first;
    this.#owner = owner;
    this.#record = record;
  }

  /** A save has become durable. */
  apply({ hardState, snapshot, resetTo, truncateFrom, batches }: Save): void {
    if (hardState !== undefined) {
      const { currentTerm, votedFor } = this;
      expectThat(
        hardState.currentTerm !== currentTerm || votedFor === undefined || hardState.votedFor === votedFor,
        "one vote a term",
        () =>
          `${this.#owner} forgets its vote for ${votedFor} in term ${currentTerm}, for ${hardState.votedFor ?? "nobody"}`,
      );
      this.currentTerm = hardState.currentTerm;
      this.votedFor = hardState.votedFor;
    }
    if (resetTo !== undefined) {
      this.lastIndex = resetTo.index;
      this.#terms[resetTo.index] = resetTo.term;
      this.#base = resetTo.configuration;
      this.#changes = [];
    }
    if (snapshot !== undefined) {
      this.snapshotIndex = snapshot.index;
      this.snapshotTerm = snapshot.term;
    }
    if (truncateFrom !== undefined) {
      this.lastIndex = Math.min(this.lastIndex, truncateFrom - 1);
      this.#changes = this.#changes.filter(({ index }) => index < truncateFrom);
    }
    for (const batch of batches) {
      expectThat(batch.firstIndex === this.lastIndex + 1, "log matching", () => {
        return `${this.#owner} writes entries from ${batch.firstIndex} on after entry ${this.lastIndex}`;
      });
      forEachEntry(batch, batch.firstIndex, (index, kind, data) => {
        const print = { checksum: crc32(data, kind), termBefore: this.#terms[index - 1] ?? -1 };
        this.#record.check(this.#owner, index, batch.term, print);
        this.#terms[index] = batch.term;
      });
      this.lastIndex = batch.lastIndex;
      const change = configurationIn(batch);
      if (change !== undefined) this.#changes.push(change);
    }
  }

  /** The last configuration on the disk. */
  get configuration(): Configuration {
    return this.#changes.at(-1)?.configuration ?? this.#base;
  }

  get lastTerm(): number {
    return this.#terms[this.lastIndex] ?? 0;
  }

  /** The term of an entry on the disk; undefined if there is none, or if the snapshot covers it and later ones. */
  termAt(index: number): number | undefined {
    return index <= this.lastIndex && index >= this.snapshotIndex ? this.#terms[index] : undefined;
  }

  /** Whether the disk holds an entry, in the log or in the snapshot. */
  holds(index: number, term: number): boolean {
    return index <= this.snapshotIndex || (index <= this.lastIndex && this.#terms[index] === term);
  }

  /** Checks that a new process finds exactly what was saved. */
  checkFound({ hardState, snapshot, lastIndex, incarnation }: StoredState): void {
    // A process saves its incarnation before it sends anything, so that messages from earlier ones can be recognised.
    expectThat(incarnation > this.#incarnation, "what was saved is there", () => {
      return `${this.#owner} starts with incarnation ${incarnation}, after incarnation ${this.#incarnation}`;
    });
    this.#incarnation = incarnation;
    const found = [hardState.currentTerm, hardState.votedFor, snapshot?.index ?? 0, lastIndex];
    const expected = [this.currentTerm, this.votedFor, this.snapshotIndex, this.lastIndex];
    expectThat(
      found.every((value, at) => value === expected[at]),
      "what was saved is there",
      () =>
        `${this.#owner} (incarnation ${incarnation}) finds term, vote, snapshot and last entry ${found.join(", ")}; ` +
        `it had saved ${expected.join(", ")}`,
    );
  }
}
