import { TIMEOUT_TICKS } from "../budget.ts";
import {
  ACK,
  CONTINUATION,
  ConnectionError,
  DATA,
  DEFAULT_FRAME_BYTES,
  END_HEADERS,
  ENHANCE_YOUR_CALM,
  FRAME_HEADER_BYTES,
  FRAME_SIZE_ERROR,
  GOAWAY,
  HEADERS,
  PADDED,
  PING,
  PREFACE,
  PRIORITY,
  PROTOCOL_ERROR,
  PUSH_PROMISE,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
  WITH_PRIORITY,
} from "./frames.ts";
import { MAX_HEADER_LIST_BYTES } from "./headers.ts";

/** The most frames of one header block. */
const MAX_FRAGMENTS = 1_024;
const PRIORITY_BYTES = 5;
const EMPTY = Buffer.alloc(0);

/** Receives the frames of a connection. The buffers are valid only during the call. */
export interface FrameListener {
  /** @param cost what the frame consumes of the flow-control windows, including padding. */
  onData(id: number, flags: number, data: Buffer, cost: number): void;
  /** A complete header block. @param dependency the stream that its priority names, or 0. */
  onHeaders(id: number, flags: number, block: Buffer, dependency: number): void;
  /** Any other frame. */
  onControl(type: number, id: number, flags: number, payload: Buffer): void;
}

/** Splits a client's bytes into frames, and validates everything that does not depend on stream state. */
export class FrameReader {
  readonly #listener: FrameListener;
  #expects: "preface" | "settings" | "frames" = "preface";
  /** The start of an incomplete frame. */
  #rest: Buffer = EMPTY;
  /** A header block that continues in the next frame. */
  #block: { id: number; flags: number; dependency: number; fragments: Buffer[]; bytes: number } | undefined;
  #unfinishedTicks = 0;

  constructor(listener: FrameListener) {
    this.#listener = listener;
  }

  /** The bytes of the incomplete frame and header block. */
  get size(): number {
    return this.#rest.length + (this.#block?.bytes ?? 0);
  }

  /** Counts a tick. @returns whether the preface, a frame or a header block has been incomplete for `requestTimeoutMs`. */
  tick(): boolean {
    const isUnfinished = this.#expects !== "frames" || this.#rest.length > 0 || this.#block !== undefined;
    return isUnfinished && ++this.#unfinishedTicks > TIMEOUT_TICKS;
  }

  /** @throws ConnectionError */
  push(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = this.#expects === "preface" ? this.#skipPreface(bytes) : 0;
    while (this.#expects !== "preface" && bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(at, 3);
      if (length > DEFAULT_FRAME_BYTES) throw new ConnectionError(FRAME_SIZE_ERROR);
      const start = at + FRAME_HEADER_BYTES;
      if (bytes.length < start + length) break;
      const id = bytes.readUInt32BE(at + 5) & 0x7fffffff;
      this.#take(bytes[at + 3] as number, bytes[at + 4] as number, id, bytes.subarray(start, start + length));
      if (this.#block === undefined) this.#unfinishedTicks = 0;
      at = start + length;
    }
    if (at === 0) this.#rest = bytes;
    else this.#rest = at === bytes.length ? EMPTY : Buffer.from(bytes.subarray(at));
  }

  #skipPreface(bytes: Buffer): number {
    const length = Math.min(bytes.length, PREFACE.length);
    if (PREFACE.compare(bytes, 0, length, 0, length) !== 0) throw new ConnectionError(PROTOCOL_ERROR);
    if (length < PREFACE.length) return 0;
    this.#expects = "settings";
    return length;
  }

  #take(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.#expects === "settings") {
      if (type !== SETTINGS || (flags & ACK) !== 0) throw new ConnectionError(PROTOCOL_ERROR);
      this.#expects = "frames";
    }
    if ((this.#block !== undefined) !== (type === CONTINUATION) || !allowsStream(type, id)) {
      throw new ConnectionError(PROTOCOL_ERROR);
    }
    if (!allowsLength(type, flags, payload.length)) throw new ConnectionError(FRAME_SIZE_ERROR);
    if (type === DATA) this.#listener.onData(id, flags, unpadded(payload, flags, 0), payload.length);
    else if (type === HEADERS) this.#takeHeaders(id, flags, payload);
    else if (type === CONTINUATION) this.#takeFragment(id, flags, payload);
    else this.#listener.onControl(type, id, flags, payload);
  }

  #takeHeaders(id: number, flags: number, payload: Buffer): void {
    const hasPriority = (flags & WITH_PRIORITY) !== 0;
    const fragment = unpadded(payload, flags, hasPriority ? PRIORITY_BYTES : 0);
    const dependency = hasPriority ? payload.readUInt32BE((flags & PADDED) === 0 ? 0 : 1) & 0x7fffffff : 0;
    if ((flags & END_HEADERS) !== 0) this.#listener.onHeaders(id, flags, fragment, dependency);
    else this.#block = { id, flags, dependency, fragments: [Buffer.from(fragment)], bytes: fragment.length };
  }

  #takeFragment(id: number, flags: number, fragment: Buffer): void {
    const block = this.#block;
    if (block?.id !== id) throw new ConnectionError(PROTOCOL_ERROR);
    block.fragments.push(Buffer.from(fragment));
    block.bytes += fragment.length;
    if (block.bytes > MAX_HEADER_LIST_BYTES || block.fragments.length > MAX_FRAGMENTS) {
      throw new ConnectionError(ENHANCE_YOUR_CALM);
    }
    if ((flags & END_HEADERS) === 0) return;
    this.#block = undefined;
    this.#listener.onHeaders(id, block.flags, Buffer.concat(block.fragments), block.dependency);
  }
}

function allowsStream(type: number, id: number): boolean {
  if (type === DATA || type === HEADERS || type === PRIORITY || type === RST_STREAM) return id !== 0;
  if (type === SETTINGS || type === PING || type === GOAWAY) return id === 0;
  return type !== PUSH_PROMISE;
}

function allowsLength(type: number, flags: number, length: number): boolean {
  switch (type) {
    case PRIORITY:
      return length === PRIORITY_BYTES;
    case RST_STREAM:
    case WINDOW_UPDATE:
      return length === 4;
    case SETTINGS:
      return (flags & ACK) === 0 ? length % 6 === 0 : length === 0;
    case PING:
      return length === 8;
    case GOAWAY:
      return length >= 8;
    default:
      return true;
  }
}

/** The payload without its padding and its first `skipped` bytes. */
function unpadded(payload: Buffer, flags: number, skipped: number): Buffer {
  const isPadded = (flags & PADDED) !== 0;
  const start = skipped + (isPadded ? 1 : 0);
  if (start === 0) return payload;
  if (start > payload.length) throw new ConnectionError(FRAME_SIZE_ERROR);
  const end = payload.length - (isPadded ? (payload[0] as number) : 0);
  if (start > end) throw new ConnectionError(PROTOCOL_ERROR);
  return payload.subarray(start, end);
}
