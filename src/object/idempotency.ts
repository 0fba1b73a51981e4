import { createHash } from "node:crypto";
import { checkName, MAX_KEY_BYTES } from "./limits.ts";
import type { Receipt } from "./store/protocol.ts";
import type { Classes } from "./values/classes.ts";
import { serialize } from "./values/copy.ts";
import { isObject } from "./values/format.ts";

/** An idempotency key as it is stored, a hash of the call's arguments, and for how many milliseconds to keep the result. */
export type Idempotency = readonly [key: string, fingerprint: string, retentionMs: number];

/** The key of a receipt. @throws RaftError `ERR_INVALID_OPTION`, `ERR_LIMIT_EXCEEDED` */
export function receiptKeyOf(object: string, method: string, key: string): string {
  return hashOf(JSON.stringify([object, method, checkName("idempotencyKey", key, MAX_KEY_BYTES)]));
}

/** Whether the call that left this receipt had the same arguments. */
export function hasSameArguments([, stored]: Receipt, [, fingerprint]: Idempotency): boolean {
  return stored === fingerprint;
}

/** A hash of arguments that ignores the order of properties, and omitted arguments. */
export function fingerprintOf(values: readonly unknown[], classes: Classes): string {
  const text = serialize(values.slice(0, values.findLastIndex((value) => value !== undefined) + 1), "", classes);
  const sorted = (_: string, json: unknown) =>
    isObject(json) && !Array.isArray(json)
      ? Object.fromEntries(Object.entries(json).sort(([one], [other]) => (one < other ? -1 : 1)))
      : json;
  return hashOf(text.includes("{") ? JSON.stringify(JSON.parse(text), sorted) : text);
}

/** 132 bits of SHA-256. */
function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url").slice(0, 22);
}
