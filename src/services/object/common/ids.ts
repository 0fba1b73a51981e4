import { hash, randomBytes } from "node:crypto";

/** 72 random bits, as text that is safe in a key. */
export function randomId(): string {
  return randomBytes(9).toString("base64url");
}

/** 132 bits of SHA-256. Receipts and the ids of events are stored with it, so it must never change. */
export function hashOf(text: string): string {
  return hash("sha256", text, "base64url").slice(0, 22);
}
