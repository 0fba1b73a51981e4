import { CODES, EtcdError } from "../errors.ts";
import { headerOf } from "./http2/hpack.ts";
import type { Inbox } from "./inbox.ts";

/* The gRPC wire format. Each message is prefixed with a compression flag and its length. */

export const PREFIX_BYTES = 5;
/** The index of ":status: 200" in HPACK's static table. */
const STATUS_200 = 0x88;
export const RESPONSE_HEADERS = Buffer.concat([Buffer.of(STATUS_200), headerOf("content-type", "application/grpc")]);
const OK = headerOf("grpc-status", "0");
/** The most bytes of an error message that are sent to a client. */
const MAX_TEXT_BYTES = 2_048;

/**
 * The size of the inbox's first message with its prefix, or of the prefix alone while that is incomplete.
 * @throws EtcdError when the message is too long or compressed.
 */
export function nextSize(inbox: Inbox, maxBytes: number): number {
  if (inbox.size < PREFIX_BYTES) return PREFIX_BYTES;
  const length = inbox.peek(1, 4);
  if (length > maxBytes) {
    throw new EtcdError("RESOURCE_EXHAUSTED", `grpc: received message larger than max (${length} vs. ${maxBytes})`);
  }
  if (inbox.peek(0, 1) !== 0) throw new EtcdError("UNIMPLEMENTED", "flotilla does not support compressed messages");
  return PREFIX_BYTES + length;
}

/** The prefix of a message of this length, followed by `message` if it is given. */
export function prefixed(length: number, message?: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + (message?.length ?? 0));
  bytes[0] = 0;
  bytes.writeUInt32BE(length, 1);
  if (message !== undefined) bytes.set(message, PREFIX_BYTES);
  return bytes;
}

/** The encoded trailers that end a call. */
export function trailersOf(error: EtcdError | undefined): Buffer {
  if (error === undefined) return OK;
  // Only printable characters other than "%" may appear unescaped, and a header cannot begin or end with a space.
  const text = Buffer.from(error.message.slice(0, MAX_TEXT_BYTES))
    .toString("latin1", 0, MAX_TEXT_BYTES)
    .replace(/[^ -$&-~]|^ | $/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
  return Buffer.concat([headerOf("grpc-status", String(CODES[error.code])), headerOf("grpc-message", text)]);
}
