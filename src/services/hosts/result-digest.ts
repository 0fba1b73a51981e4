import { crc32 } from "../../base/bytes/crc32.ts";
import type { Applied } from "../../machine/apply.ts";
import { digestOf, mix } from "../../machine/result-hash.ts";

/** How many recent batches a host keeps marks for. */
const MAX_KEPT = 16_384;

/** The digests of a generation's batches up to an index: of their keys, which differ after a restore of etcd, and of their results. */
export type Mark = readonly [keys: number, index: number, results: number];

/**
 * A running digest of a replica's results, with which hosts detect divergence. It restarts with each generation, since
 * a host that loads a snapshot has not seen the earlier results.
 */
export class ResultDigest {
  #generation = 0;
  #keys = 0;
  #digest = 0;
  /** The last mark of the previous generation. */
  #earlier: Mark | undefined;
  #latest: Mark | undefined;
  /** The marks by index, in two halves. The older half is dropped as a whole. */
  #recent = new Map<number, Mark>();
  #older = new Map<number, Mark>();

  /** What this host publishes. */
  get marks(): readonly Mark[] {
    return [this.#earlier, this.#latest].filter((mark) => mark !== undefined);
  }

  /** Starts a batch. @returns whether it is the first of its generation. */
  begin(generation: number, key: string): boolean {
    const isFirst = generation !== this.#generation;
    if (isFirst) {
      this.#generation = generation;
      this.#keys = 0;
      this.#digest = 0;
      this.#earlier = this.#latest;
    }
    this.#keys = crc32(key, this.#keys);
    return isFirst;
  }

  /** Only an error's name is hashed: messages and stacks differ between machines and versions of Node. */
  add({ result, threw }: Applied): void {
    this.#digest = mix(this.#digest, threw === undefined ? digestOf(result) : ~digestOf(threw.name));
  }

  /** Ends the batch, whose last entry has this index. */
  end(index: number): void {
    const mark: Mark = [this.#keys, index, this.#digest];
    this.#latest = mark;
    if (this.#recent.size === MAX_KEPT / 2) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(index, mark);
  }

  /** Whether this host has applied other batches up to the mark's index. False outside the indexes that it keeps. */
  hasOtherBatches([keys, index]: Mark): boolean {
    const [first = Number.POSITIVE_INFINITY] = (this.#older.size > 0 ? this.#older : this.#recent).keys();
    return index >= first && index <= (this.#latest?.[1] ?? 0) && this.#markAt(index)?.[0] !== keys;
  }

  /** Whether this host has other results for the same batches. */
  contradicts([keys, index, digest]: Mark): boolean {
    const own = this.#markAt(index);
    return own !== undefined && own[0] === keys && own[2] !== digest;
  }

  #markAt(index: number): Mark | undefined {
    return this.#recent.get(index) ?? this.#older.get(index);
  }
}
