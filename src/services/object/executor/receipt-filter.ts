import { crc32 } from "../../../base/bytes/crc32.ts";
import { BULK_STEP, type Effect, PUT_RECEIPT, RECEIPT } from "../store/protocol.ts";

/** The filter has 2^24 bits, or 2 MiB. */
const LOG2_BITS = 24;
/** The limit on scanned keys, and that on added keys. With both reached, 3 % of new keys are false positives. */
const CAPACITY = 1 << 20;
/** Odd multipliers, each of which derives one bit's position from a key's checksum. */
const MULTIPLIERS = [0x9e3779b1, 0x85ebca6b, 0xc2b2ae35];

/**
 * A Bloom filter of the keys of a store's receipts, with which its sole owner skips the lookup of a new idempotency key.
 * The stored keys are scanned a page with each lookup, so a start reads none of them. With the filter, a lone caller
 * completes about 30 % more writes that have a key.
 *
 * Invariant: once the scan is complete, the filter has every stored key. So a batch's keys are added before its commit is
 * sent, and the filter is discarded when anything else changes the store's version.
 */
export class ReceiptFilter {
  readonly #bits = new Uint8Array(1 << (LOG2_BITS - 3));
  readonly #capacity: number;
  /** Undefined once the scan is complete. */
  #cursor: string | undefined = "";
  #scanned = 0;
  #added = 0;

  constructor(capacity = CAPACITY) {
    this.#capacity = capacity;
  }

  /** The key at which the scan continues. Undefined if it is complete, or the store has too many keys for it. */
  get scanFrom(): string | undefined {
    return this.#scanned > this.#capacity ? undefined : this.#cursor;
  }

  /** Whether it should be replaced. That is the only way to drop the keys that have expired. */
  get isFull(): boolean {
    return this.#added > this.#capacity;
  }

  /** Adds the stored keys from `scanFrom` on. An empty page completes the scan. */
  addPage(keys: readonly string[]): void {
    for (const key of keys) this.#set(key);
    this.#scanned += keys.length;
    this.#cursor = keys.length === 0 ? undefined : `${keys.at(-1)}\0`;
  }

  /** Adds the keys of the receipts that these effects may store. */
  addEffects(effects: readonly Effect[]): void {
    for (const effect of effects) {
      const key = storedKeyOf(effect);
      if (key === undefined) continue;
      this.#set(key);
      this.#added++;
    }
  }

  /** Whether the store certainly has no receipt with this key. */
  lacks(key: string): boolean {
    const isClear = (bit: number) => ((this.#bits[bit >>> 3] as number) & (1 << (bit & 7))) === 0;
    return this.#cursor === undefined && bitsOf(key).some(isClear);
  }

  #set(key: string): void {
    for (const bit of bitsOf(key)) (this.#bits[bit >>> 3] as number) |= 1 << (bit & 7);
  }
}

function bitsOf(key: string): number[] {
  const checksum = crc32(key);
  return MULTIPLIERS.map((multiplier) => Math.imul(checksum, multiplier) >>> (32 - LOG2_BITS));
}

function storedKeyOf(effect: Effect): string | undefined {
  if (effect[0] === RECEIPT || effect[0] === PUT_RECEIPT) return effect[1];
  return effect[0] === BULK_STEP ? effect[2].receipt?.[0] : undefined;
}
