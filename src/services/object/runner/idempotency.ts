import { type Classes, NO_CLASSES } from "../../../encoding/values/classes.ts";
import { serialize } from "../../../encoding/values/copy.ts";
import { hashOf } from "../common/ids.ts";
import { checkName, MAX_KEY_BYTES } from "../common/limits.ts";
import type { Receipt } from "../store/protocol.ts";
import { canonicalText, isRegular, sortedText } from "../values/canonical.ts";

/**
 * An idempotency key as it is stored, a hash of the call's arguments, and for how many milliseconds to keep the result.
 * `literal` is the hash that the receipts of earlier formats have, if it differs. It also depends on
 * shared references and on properties that are `undefined`.
 */
export type Idempotency = readonly [key: string, fingerprint: string, retentionMs: number, literal?: string];

/** Replaces the fingerprint of a call with `storeResult: false`. It equals no hash, so a repetition is refused. */
const NO_FINGERPRINT = "-";

/** The key of a receipt. @throws RaftError `ERR_INVALID_OPTION`, `ERR_LIMIT_EXCEEDED` */
export function receiptKeyOf(object: string, method: string, key: string): string {
  return hashOf(JSON.stringify([object, method, checkName("idempotencyKey", key, MAX_KEY_BYTES)]));
}

/**
 * Describes a call. Omitted arguments equal `undefined`; values/canonical.ts says which other differences are ignored.
 */
export function idempotencyOf(
  key: string,
  values: readonly unknown[],
  classes: Classes,
  retentionMs: number,
): Idempotency {
  const text = serialize(values.slice(0, values.findLastIndex((value) => value !== undefined) + 1), "", classes);
  const literal = hashOf(sortedText(text));
  const fingerprint = isRegular(text) ? literal : hashOf(canonicalText(text));
  return fingerprint === literal ? [key, fingerprint, retentionMs] : [key, fingerprint, retentionMs, literal];
}

/** Describes a call whose receipt holds nothing of its arguments or its result. */
export function withoutResult(key: string, retentionMs: number): Idempotency {
  return [key, NO_FINGERPRINT, retentionMs];
}

/** The receipt of a call that succeeded at the time `now`. */
export function receiptOf([, fingerprint, retentionMs, literal]: Idempotency, now: number, result: string): Receipt {
  const expires = now + retentionMs;
  if (fingerprint === NO_FINGERPRINT) return [expires, fingerprint, serialize(undefined, "", NO_CLASSES)];
  return literal === undefined ? [expires, fingerprint, result] : [expires, literal, result, fingerprint];
}

/** Why the receipt cannot answer this repetition; undefined if it can. */
export function conflictOf(receipt: Receipt, idempotency: Idempotency): string | undefined {
  if (receipt[1] === NO_FINGERPRINT || idempotency[1] === NO_FINGERPRINT)
    return "this idempotencyKey was used by a call that took effect; with storeResult: false, a repetition gets no result";
  if (hasSameArguments(receipt, idempotency)) return undefined;
  return "this idempotencyKey was used by a call with other arguments, which took effect; a retry must repeat those, and another request needs its own key";
}

/** Whether the call that left this receipt had equal arguments. */
export function hasSameArguments([, stored, , canonical]: Receipt, [, fingerprint, , literal]: Idempotency): boolean {
  return (canonical ?? stored) === fingerprint || stored === literal;
}
