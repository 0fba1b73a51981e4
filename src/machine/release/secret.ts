import { createCipheriv, createHash, createHmac, randomBytes } from "node:crypto";

// The secret of a version mark keys `crypto.randomUUID` and `crypto.getRandomValues` in the commands after it. It is
// part of the data, and must appear nowhere else: in no report, event or error.

const SECRET_BYTES = 32;
/** Each key is used for one stream, so its counter may begin at 0. */
const FIRST_COUNTER = new Uint8Array(16);

/** A new secret, in hexadecimal. */
export function drawSecret(): string {
  return randomBytes(SECRET_BYTES).toString("hex");
}

/** The secret of a simulation, which must repeat with its seed. */
export function secretOfSeed(seed: number): string {
  return createHash("sha256").update(`secret ${seed}`).digest("hex");
}

/**
 * The key stream of AES-256-CTR, under the HMAC-SHA-256 of a label. Logged commands depend on this construction.
 * @returns a function that returns the stream's next bytes.
 */
export function keyedStream(secret: string, label: string): (length: number) => Uint8Array {
  const key = createHmac("sha256", Buffer.from(secret, "hex")).update(label).digest();
  const cipher = createCipheriv("aes-256-ctr", key, FIRST_COUNTER);
  return (length) => cipher.update(new Uint8Array(length));
}

/** A copy of a state's description that may be shown. */
export function withoutSecret<State extends { readonly commandSecret?: string | undefined }>(state: State): State {
  const { commandSecret: _secret, ...shown } = state;
  return shown as State;
}
