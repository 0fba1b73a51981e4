import { mix } from "../../../machine/result-hash.ts";
import type { Records } from "../evidence.ts";

/*
 * A record has two words: the outcome of a command, and a seal over that outcome and the entry's index, term and time.
 * So each record is verified by itself, against the entry that is being applied. One that is torn, damaged, never written
 * or from another log fails that test, and proves nothing.
 */

const WORDS_PER_RECORD = 2;
/** The size of one record. */
export const RECORD_BYTES = WORDS_PER_RECORD * Int32Array.BYTES_PER_ELEMENT;

/** The flags of an outcome. Its other bits are those of the result's digest. */
const THREW = 1;
const HAS_DIGEST = 2;

/** What identifies an entry among all logs. */
export interface EntryId {
  readonly index: number;
  readonly term: number;
  readonly time: number;
}

/** @param digest undefined for a command of an earlier version, whose result may change. */
export function packOutcome(hasThrown: boolean, digest: number | undefined): number {
  return (digest === undefined ? 0 : (mix(0, digest) << 2) | HAS_DIGEST) | (hasThrown ? THREW : 0);
}

/** Whether an outcome has the digest of its command's result. */
export function hasDigest(outcome: number): boolean {
  return (outcome & HAS_DIGEST) !== 0;
}

/** Whether both commands threw or neither did, and their results are equal if both are known. */
export function agree(one: number, other: number): boolean {
  return hasDigest(one) && hasDigest(other) ? one === other : (one & THREW) === (other & THREW);
}

/** The index of the last entry. */
export function lastOf({ first, words }: Records): number {
  return first + words.length / WORDS_PER_RECORD - 1;
}

/** The recorded outcome of an entry, if its record is intact. */
export function outcomeIn({ first, words }: Records, entry: EntryId): number | undefined {
  const at = (entry.index - first) * WORDS_PER_RECORD;
  if (at < 0 || at >= words.length) return undefined;
  const outcome = words[at] as number;
  return words[at + 1] === sealOf(entry, outcome) ? outcome : undefined;
}

/** The records from the entry `from` on. Where both have an entry, `newer` counts. */
export function mergeRecords(older: Records, newer: Records, from: number): Records {
  const first = Math.max(from, Math.min(older.first, newer.first));
  const count = Math.max(0, Math.max(lastOf(older), lastOf(newer)) - first + 1);
  const words = new Int32Array(count * WORDS_PER_RECORD);
  for (const part of [older, newer]) {
    const offset = (part.first - first) * WORDS_PER_RECORD;
    words.set(part.words.subarray(Math.max(0, -offset)), Math.max(0, offset));
  }
  return { first, words };
}

/** Never 0. */
function sealOf({ index, term, time }: EntryId, outcome: number): number {
  return mix(mix(mix(mix(0, index), term), time), outcome) | 1;
}

/** Room for this many records is kept between two writes. */
const USUAL_RECORDS = 1_024;

/** Collects records for one write. */
export class RecordBuffer {
  #first = 0;
  /** Invariant: the words from `#length` on are zeros. */
  #words = new Int32Array(USUAL_RECORDS * WORDS_PER_RECORD);
  #length = 0;

  get isEmpty(): boolean {
    return this.#length === 0;
  }

  /** Valid until the next `add` or `clear`. */
  get records(): Records {
    return { first: this.#first, words: this.#words.subarray(0, this.#length) };
  }

  /** @param entry must come after those that were added before. */
  add(entry: EntryId, outcome: number): void {
    if (this.isEmpty) this.#first = entry.index;
    const at = (entry.index - this.#first) * WORDS_PER_RECORD;
    this.#length = at + WORDS_PER_RECORD;
    if (this.#length > this.#words.length) {
      const words = new Int32Array(2 * this.#length);
      words.set(this.#words);
      this.#words = words;
    }
    this.#words[at] = outcome;
    this.#words[at + 1] = sealOf(entry, outcome);
  }

  clear(): void {
    const usual = USUAL_RECORDS * WORDS_PER_RECORD;
    if (this.#words.length > usual) this.#words = new Int32Array(usual);
    else this.#words.fill(0, 0, this.#length);
    this.#length = 0;
  }
}
