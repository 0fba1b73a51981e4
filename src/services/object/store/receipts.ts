import { blindDelete } from "../../../machine/built-in-writer.ts";
import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { EXPIRY_PREFIX, integerAt, RECEIPT_PREFIX, sortable } from "./keys.ts";
import type { Receipt, Version } from "./protocol.ts";
import { readRecords } from "./records.ts";

/** About how many characters of results an answer has. It has at least one receipt. */
const PAGE_LENGTH = 1 << 20;
/** A page of keys is short, since a call waits for it. */
const PAGE_KEYS = 64;

export function putReceipt(state: StateWriter, key: string, receipt: Receipt): void {
  const before = state.get(RECEIPT_PREFIX + key) as Receipt | undefined;
  if (before !== undefined) blindDelete(state, expiryKey(key, before));
  state.put(RECEIPT_PREFIX + key, receipt);
  state.put(expiryKey(key, receipt), key);
}

/** Stores the receipts of one commit. An entry in the index that refers to a replaced one stays until it is purged. */
export function putReceipts(state: StateWriter, receipts: ReadonlyMap<string, Receipt>, commit: Version): void {
  let expires = 0;
  for (const [key, receipt] of receipts) {
    state.put(RECEIPT_PREFIX + key, receipt);
    expires = Math.max(expires, receipt[0]);
  }
  state.put(EXPIRY_PREFIX + sortable(expires) + commit, [...receipts.keys()]);
}

/** Removes receipts that had expired before `now`, and stops once it has looked at `limit` of them. */
export function purgeReceipts(state: StateWriter, now: number, limit: number): void {
  let count = 0;
  for (const [expiry, keys] of state.entries({ prefix: EXPIRY_PREFIX, to: EXPIRY_PREFIX + sortable(now) })) {
    blindDelete(state, expiry);
    for (const key of [keys].flat() as string[]) {
      const [expires = now] = (state.get(RECEIPT_PREFIX + key) as Receipt | undefined) ?? [];
      if (expires < now) blindDelete(state, RECEIPT_PREFIX + key);
      count++;
    }
    if (count >= limit) return;
  }
}

/** The earliest `now` at which {@link purgeReceipts} has work; Infinity if there are no receipts. */
export function firstExpiry(state: StateReader): number {
  for (const [key] of state.entries({ prefix: EXPIRY_PREFIX })) return integerAt(key, EXPIRY_PREFIX.length) + 1;
  return Number.POSITIVE_INFINITY;
}

/** The receipts of a prefix of the keys, expired ones included; null for a key that has none. */
export function readReceipts(state: StateReader, keys: readonly string[]): (Receipt | null)[] {
  const receipts: (Receipt | null)[] = [];
  let length = 0;
  for (const key of keys) {
    if (length >= PAGE_LENGTH) break;
    const receipt = state.get(RECEIPT_PREFIX + key) as Receipt | undefined;
    receipts.push(receipt ?? null);
    length += receipt?.[2].length ?? 0;
  }
  return receipts;
}

/** The first keys of receipts from this one on, expired ones included. */
export function readReceiptKeys(state: StateReader, from: string): string[] {
  const records = readRecords(state, RECEIPT_PREFIX, RECEIPT_PREFIX + from, PAGE_KEYS);
  return records.map(([key]) => key.slice(RECEIPT_PREFIX.length));
}

/** The key of a receipt in the index by expiry. */
export function expiryKey(key: string, [expires]: Receipt): string {
  return EXPIRY_PREFIX + sortable(expires) + key;
}
