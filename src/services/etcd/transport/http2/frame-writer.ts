import type { Socket } from "node:net";
import { setImmediate } from "../../../../timers.ts";
import type { Share } from "../budget.ts";
import {
  CONTINUATION,
  DATA,
  DEFAULT_FRAME_BYTES,
  END_HEADERS,
  END_STREAM,
  FRAME_HEADER_BYTES,
  HEADERS,
} from "./frames.ts";

/** Small frames are written one after another into buffers of this size. */
const SLAB_BYTES = 16 << 10;
/** A longer payload goes to the socket without being copied. */
export const MAX_COPIED_BYTES = 4 << 10;
/** Sets the size of the client's dynamic table to 0, which satisfies any limit that it announces later. */
const EMPTY_TABLE = Buffer.of(0x20);

/** Collects the frames of one iteration of the event loop, and gives them to the socket in one write. */
export class FrameWriter {
  /** The bytes that the operating system has not accepted yet. */
  backlog = 0;
  readonly #socket: Socket;
  readonly #output: Share;
  readonly #onWritten: () => void;
  #slab = Buffer.alloc(0);
  /** The part of the slab that is not in {@link #chunks} yet. */
  #from = 0;
  #to = 0;
  #chunks: Uint8Array[] = [];
  #unflushed = 0;
  #isFlushScheduled = false;
  /** If the last frame is DATA that can still grow: its stream, else 0; and its offset in the slab. */
  #openId = 0;
  #openAt = 0;
  #table: "default" | "to be emptied" | "empty" = "default";

  /** @param onWritten is called when the backlog has shrunk. */
  constructor(socket: Socket, output: Share, onWritten: () => void) {
    this.#socket = socket;
    this.#output = output;
    this.#onWritten = onWritten;
  }

  frame(type: number, flags: number, id: number, payload: Uint8Array): void {
    const isCopied = payload.length <= MAX_COPIED_BYTES;
    const at = this.#begin(type, flags, id, payload.length, isCopied ? payload.length : 0);
    if (isCopied) this.#slab.set(payload, at);
    else {
      this.#cut();
      this.#chunks.push(payload);
    }
  }

  /** Writes a frame whose payload consists of 32-bit numbers. */
  numbers(type: number, id: number, ...numbers: number[]): void {
    let at = this.#begin(type, 0, id, 4 * numbers.length, 4 * numbers.length);
    for (const number of numbers) at = this.#slab.writeUInt32BE(number, at);
  }

  /** Short data is appended to the stream's preceding frame if possible, which saves the client a frame. */
  data(id: number, data: Uint8Array): void {
    if (this.#openId === id && this.#to + data.length <= this.#slab.length) {
      this.#slab.set(data, this.#to);
      this.#to += data.length;
      this.#slab.writeUIntBE(this.#to - this.#openAt - FRAME_HEADER_BYTES, this.#openAt, 3);
      this.#count(data.length);
      return;
    }
    this.frame(DATA, 0, id, data);
    if (data.length > MAX_COPIED_BYTES) return;
    this.#openId = id;
    this.#openAt = this.#to - data.length - FRAME_HEADER_BYTES;
  }

  headers(id: number, fields: Buffer, isEnd: boolean): void {
    let rest = fields;
    if (this.#table === "to be emptied") {
      rest = Buffer.concat([EMPTY_TABLE, fields]);
      this.#table = "empty";
    }
    let type = HEADERS;
    let flags = isEnd ? END_STREAM : 0;
    for (; rest.length > DEFAULT_FRAME_BYTES; type = CONTINUATION, flags = 0) {
      this.frame(type, flags, id, rest.subarray(0, DEFAULT_FRAME_BYTES));
      rest = rest.subarray(DEFAULT_FRAME_BYTES);
    }
    this.frame(type, flags | END_HEADERS, id, rest);
  }

  /** The client has limited its dynamic table, which the next header block must confirm (RFC 7541, section 4.2). */
  limitTable(): void {
    if (this.#table === "default") this.#table = "to be emptied";
  }

  flush(): void {
    this.#cut();
    const chunks = this.#chunks;
    const bytes = this.#unflushed;
    const last = chunks.pop();
    if (last === undefined) return;
    this.#chunks = [];
    this.#unflushed = 0;
    if (!this.#socket.writable) {
      this.backlog -= bytes;
      return;
    }
    this.#output.add(bytes);
    this.#socket.cork();
    for (const chunk of chunks) this.#socket.write(chunk);
    // Node also calls this when the socket is destroyed first.
    this.#socket.write(last, () => {
      this.backlog -= bytes;
      this.#output.add(-bytes);
      this.#onWritten();
    });
    this.#socket.uncork();
  }

  /** Writes a frame header. @returns the offset of the `copied` bytes that follow it in the slab. */
  #begin(type: number, flags: number, id: number, length: number, copied: number): number {
    if (this.#to + FRAME_HEADER_BYTES + copied > this.#slab.length) {
      this.#cut();
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#from = this.#to = 0;
    }
    const slab = this.#slab;
    const at = this.#to;
    slab.writeUIntBE(length, at, 3);
    slab[at + 3] = type;
    slab[at + 4] = flags;
    slab.writeUInt32BE(id, at + 5);
    this.#to = at + FRAME_HEADER_BYTES + copied;
    this.#openId = 0;
    this.#count(FRAME_HEADER_BYTES + length);
    return at + FRAME_HEADER_BYTES;
  }

  #count(bytes: number): void {
    this.backlog += bytes;
    this.#unflushed += bytes;
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    setImmediate(() => {
      this.#isFlushScheduled = false;
      this.flush();
    });
  }

  #cut(): void {
    if (this.#to > this.#from) this.#chunks.push(this.#slab.subarray(this.#from, this.#to));
    this.#from = this.#to;
    this.#openId = 0;
  }
}
