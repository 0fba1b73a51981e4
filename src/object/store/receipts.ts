import { erase } from "../../machine/erase.ts";
import type { StateReader, StateWriter } from "../../machine/state-machine.ts";
import { EXPIRY_PREFIX, RECEIPT_PREFIX, sortable } from "./keys.ts";
import type { Receipt } from "./protocol.ts";

/** About how many characters of results an answer has. It has at least one receipt. */
const PAGE_LENGTH = 1 << 20;

export function putReceipt(state: StateWriter, key: string, receipt: Receipt): void {
  const before = state.get(RECEIPT_PREFIX + key) as Receipt | undefined;
  if (before !== undefined) erase(state, expiryKey(key, before));
  state.put(RECEIPT_PREFIX + key, receipt);
  state.put(expiryKey(key, receipt), key);
}

/** Removes up to `limit` receipts that had expired before `now`. */
export function purgeReceipts(state: StateWriter, now: number, limit: number): void {
  let count = 0;
  for (const [expiry, key] of state.entries({ prefix: EXPIRY_PREFIX, to: EXPIRY_PREFIX + sortable(now) })) {
    erase(state, expiry);
    erase(state, RECEIPT_PREFIX + (key as string));
    if (++count === limit) return;
  }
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

/** The key of a receipt in the index by expiry. */
export function expiryKey(key: string, [expires]: Receipt): string {
  return EXPIRY_PREFIX + sortable(expires) + key;
}
