import { connect, type Socket } from "node:net";
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  GOAWAY,
  HEADERS,
  PING,
  PREFACE,
  SETTINGS,
} from "../../../../src/services/etcd/transport/http2/frames.ts";
import { headerOf } from "../../../../src/services/etcd/transport/http2/hpack.ts";

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export type Fields = readonly (readonly [string, string])[];

export function frame(type: number, flags: number, id: number, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const header = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
  header.writeUIntBE(payload.length, 0, 3);
  header.writeUInt32BE(id, 5);
  return Buffer.concat([header, payload]);
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export const setting = (name: number, value: number) =>
  frame(SETTINGS, 0, 0, Buffer.concat([Buffer.of(0, name), uint32(value)]));

export const block = (fields: Fields) => Buffer.concat(fields.map(([name, value]) => headerOf(name, value)));

export const post = (path: string): Fields => [
  [":method", "POST"],
  [":scheme", "http"],
  [":path", path],
  [":authority", "localhost"],
];

/** The HEADERS frame that starts a call of gRPC. */
export const grpc = (id: number, path: string, more: Fields = []) =>
  frame(HEADERS, END_HEADERS, id, block([...post(path), ["content-type", "application/grpc"], ...more]));

/** A message of gRPC with its prefix. */
export const message = (bytes: string | Buffer) =>
  Buffer.concat([Buffer.of(0), uint32(bytes.length), Buffer.from(bytes)]);

/** A whole call with one message. */
export const unary = (id: number, path: string, bytes: string | Buffer = "") =>
  Buffer.concat([grpc(id, path), frame(DATA, END_STREAM, id, message(bytes))]);

export const GREETING = Buffer.concat([PREFACE, frame(SETTINGS, 0, 0)]);

/** Sends any bytes, collects the frames that come back, and never opens a window by itself. */
export class RawClient {
  readonly socket: Socket;
  readonly frames: Frame[] = [];
  readonly closed: Promise<unknown>;
  #wake = () => {};
  #pings = 0;

  constructor(port: number, greeting: Buffer = GREETING) {
    this.socket = connect(port, "127.0.0.1").setNoDelay(true);
    this.closed = new Promise((resolve) => this.socket.on("close", resolve));
    let rest = Buffer.alloc(0);
    this.socket.on("error", () => {}).on("close", () => this.#wake());
    this.socket.on("data", (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 9 && rest.length >= 9 + rest.readUIntBE(0, 3)) {
        const end = 9 + rest.readUIntBE(0, 3);
        this.frames.push({
          type: rest.readUInt8(3),
          flags: rest.readUInt8(4),
          id: rest.readUInt32BE(5),
          payload: rest.subarray(9, end),
        });
        rest = rest.subarray(end);
      }
      this.#wake();
    });
    this.send(greeting);
  }

  send(...frames: Buffer[]): void {
    this.socket.write(Buffer.concat(frames));
  }

  /** The first frame that matches; undefined if the connection closes without one. */
  async find(matches: (frame: Frame) => boolean): Promise<Frame | undefined> {
    for (;;) {
      const found = this.frames.find(matches);
      if (found !== undefined || this.socket.destroyed) return found;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Resolves when the server has read all that was sent, or has ended the connection. */
  async sync(): Promise<void> {
    const data = Buffer.concat([Buffer.from("sync"), uint32(++this.#pings)]);
    this.send(frame(PING, 0, 0, data));
    await this.find(({ type, payload }) => type === GOAWAY || (type === PING && payload.equals(data)));
  }

  /** The grpc-status of a call. The server does not compress headers. */
  async status(stream: number): Promise<number> {
    const trailers = await this.find(
      ({ type, flags, id }) => id === stream && type === HEADERS && (flags & END_STREAM) !== 0,
    );
    return Number(/grpc-status.(\d+)/.exec(trailers?.payload.toString("latin1") ?? "")?.[1]);
  }
}
