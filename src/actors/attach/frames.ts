import { readSync } from "node:fs";
import type { Socket } from "node:net";
import Denque from "denque";
import { unfilledBytes } from "../../base/bytes/unfilled-bytes.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { queueMicrotask } from "../../timers.ts";
import type { GuestMessage, OwnerMessage } from "./messages.ts";

/*
 * A frame is one message on a socket: the lengths of its text and of its bytes (uint32, little-endian), the message as
 * JSON without its byte array, and that array.
 */

type Message = OwnerMessage | GuestMessage;

const HEADER_BYTES = 8;
const POLLED_BYTES = 64 << 10;
const NO_BYTES = new Uint8Array();
/** The field with the byte array, for each kind of request or reply that has one. */
const BYTES_FIELD = new Map([
  ["propose", "packed"],
  ["query", "packed"],
  ["results", "results"],
  ["answers", "answers"],
]);

/** The request or reply within a message. */
function contentOf(message: Message): { readonly kind: string; [field: string]: unknown } | undefined {
  if (message.kind === "request") return message.request;
  return message.kind === "reply" ? message.reply : undefined;
}

/** Encodes a message. The frame shares no memory with it. */
export function encodeFrame(message: Message): Buffer {
  const content = contentOf(message);
  const field = BYTES_FIELD.get(content?.kind ?? "");
  const bytes = field === undefined ? NO_BYTES : (content?.[field] as Uint8Array);
  const text = JSON.stringify(
    field === undefined ? message : { ...message, [message.kind]: { ...content, [field]: undefined } },
  );
  const textBytes = Buffer.byteLength(text);
  const frame = Buffer.allocUnsafe(HEADER_BYTES + textBytes + bytes.length);
  frame.writeUInt32LE(textBytes, 0);
  frame.writeUInt32LE(bytes.length, 4);
  frame.write(text, HEADER_BYTES);
  frame.set(bytes, HEADER_BYTES + textBytes);
  return frame;
}

/** Sends a message. Those that are sent before the next microtask share a system call. */
export function writeFrame(socket: Socket, message: Message): void {
  if (!socket.writable) return;
  if (socket.writableCorked === 0) {
    socket.cork();
    queueMicrotask(() => socket.uncork());
  }
  socket.write(encodeFrame(message));
}

/**
 * Delivers the messages that arrive on a socket. Each byte array has its own buffer. The socket is destroyed if a frame
 * is malformed, or longer than `maxBytes()`.
 */
export function readFrames<Received extends Message>(
  socket: Socket,
  maxBytes: () => number,
  onMessage: (message: Received) => void,
): void {
  const input = new Input();
  let header: Buffer | undefined;
  socket.on("data", (chunk: Buffer) => {
    input.add(chunk);
    while (!socket.destroyed) {
      if (header === undefined && input.length < HEADER_BYTES) return;
      header ??= input.fill(Buffer.allocUnsafe(HEADER_BYTES));
      const [textBytes, byteCount] = [header.readUInt32LE(0), header.readUInt32LE(4)];
      if (textBytes + byteCount > maxBytes()) break;
      if (input.length < textBytes + byteCount) return;
      header = undefined;
      const text = input.fill(Buffer.allocUnsafe(textBytes)).toString();
      const message = decode(text, input.fill(unfilledBytes(byteCount)));
      if (message === undefined) break;
      onMessage(message as Received);
    }
    socket.destroy();
  });
}

/**
 * A function that sends the written frames and delivers those that have arrived, without the event loop. Node has no
 * interface for that, so it reads the socket's descriptor, which does not block. Undefined on Windows, where a pipe has
 * no descriptor.
 */
export function pollerOf(socket: Socket): (() => void) | undefined {
  const descriptor = (socket as { _handle?: { fd?: number } })._handle?.fd ?? -1;
  if (descriptor < 0) return undefined;
  let buffer: Buffer | undefined;
  return () => {
    socket.uncork();
    // The descriptor of a destroyed socket may belong to another file by now.
    if (socket.destroyed || socket.readableEnded) return;
    buffer ??= Buffer.allocUnsafeSlow(POLLED_BYTES);
    const length = unlessThrown(() => readSync(descriptor, buffer as Buffer)) ?? 0;
    // The event loop reports an error or the end.
    if (length === 0) return;
    socket.push(Buffer.from(buffer.subarray(0, length)));
    socket.read();
  };
}

function decode(text: string, bytes: Uint8Array): Message | undefined {
  try {
    const message: Message = JSON.parse(text);
    const content = contentOf(message);
    const field = BYTES_FIELD.get(content?.kind ?? "");
    if (content !== undefined && field !== undefined) content[field] = bytes;
    return message;
  } catch {
    return undefined;
  }
}

/** The bytes that were received and not yet consumed. */
class Input {
  length = 0;
  readonly #chunks = new Denque<Buffer>();
  /** The number of consumed bytes in the first chunk. */
  #offset = 0;

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.length += chunk.length;
  }

  /** Moves the next bytes into `target`. There must be enough. */
  fill<Target extends Uint8Array>(target: Target): Target {
    for (let filled = 0; filled < target.length;) {
      const chunk = this.#chunks.peekFront() as Buffer;
      const copied = chunk.copy(target, filled, this.#offset);
      filled += copied;
      this.#offset += copied;
      if (this.#offset < chunk.length) continue;
      this.#chunks.shift();
      this.#offset = 0;
    }
    this.length -= target.length;
    return target;
  }
}
