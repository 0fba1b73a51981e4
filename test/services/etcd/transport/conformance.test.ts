import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import {
  ACK,
  CONTINUATION,
  DATA,
  END_HEADERS,
  END_STREAM,
  GOAWAY,
  HEADERS,
  MAX_WINDOW,
  PADDED,
  PING,
  PRIORITY,
  PUSH_PROMISE,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
  WITH_PRIORITY,
} from "../../../../src/services/etcd/transport/http2/frames.ts";
import { block, type Fields, frame, post, RawClient, setting, uint32 } from "./raw-client.ts";
import { serve } from "./serve.ts";

/* Sends the same frames to this server and to that of `node:http2`. Neither answers requests, so streams stay open. */

const WHOLE = END_HEADERS | END_STREAM;
const REQUEST = block(post("/"));
const bytes = (length: number) => Buffer.alloc(length);
const open = (id: number, more: Fields = []) => frame(HEADERS, END_HEADERS, id, block([...post("/"), ...more]));
const request = (id: number, fields: Fields) => [frame(HEADERS, WHOLE, id, block(fields))];
const having = (name: string, value: string) => (id: number) => request(id, [...post("/"), [name, value]]);
const without = (name: string) => (id: number) =>
  request(
    id,
    post("/").filter(([other]) => other !== name),
  );
const endingIn =
  (...tail: number[]) =>
  (id: number) => [frame(HEADERS, WHOLE, id, Buffer.concat([REQUEST, Buffer.of(...tail)]))];
const priority = (dependency: number) => Buffer.concat([uint32(dependency), Buffer.of(1)]);
const widen = (id: number, increment: number) => frame(WINDOW_UPDATE, 0, id, uint32(increment));
const cancel = (id: number) => frame(RST_STREAM, 0, id, uint32(8));

/** Frames, given an unused stream. */
type Frames = (id: number) => Buffer[];

const VALID: Record<string, Frames> = {
  request: (id) => request(id, post("/")),
  "padded data": (id) => [open(id), frame(DATA, PADDED | END_STREAM, id, Buffer.of(2, 7, 0, 0))],
  "padded headers with priority": (id) => [
    frame(HEADERS, WHOLE | PADDED | WITH_PRIORITY, id, Buffer.concat([Buffer.of(1), priority(0), REQUEST, bytes(1)])),
  ],
  continuation: (id) => [
    frame(HEADERS, END_STREAM, id, REQUEST.subarray(0, 7)),
    frame(CONTINUATION, 0, id),
    frame(CONTINUATION, END_HEADERS, id, REQUEST.subarray(7)),
  ],
  trailers: (id) => [open(id), ...request(id, [["a", "b"]])],
  "content-length": (id) => [
    open(id, [["content-length", "3"]]),
    frame(DATA, 0, id, bytes(1)),
    frame(DATA, END_STREAM, id, bytes(2)),
  ],
  "largest frame": (id) => [open(id), frame(DATA, 0, id, bytes(16_384))],
  "te: trailers": having("te", "trailers"),
  "Huffman string": endingIn(0x40, 0x81, 0x1f, 0x81, 0x1f, 0xbe),
  "table size updates": (id) => [
    frame(HEADERS, WHOLE, id, Buffer.concat([Buffer.of(0x20, 0x3f, 0xe1, 0x1f), REQUEST])),
  ],
  "priority of an idle stream": (id) => [frame(PRIORITY, 0, id, priority(0))],
  "cancelled request": (id) => [open(id), cancel(id), widen(id, 1), frame(PRIORITY, 0, id, priority(0))],
  "window updates": (id) => [open(id), widen(id, 9), widen(0, 9)],
  "unknown frame": (id) => [frame(0x55, 0xff, id, bytes(3))],
  "unknown setting": () => [setting(0x77, 1)],
  settings: () => [setting(1, 0), setting(2, 0), setting(5, 2 ** 24 - 1)],
  "ping with unknown flags": () => [frame(PING, 0x16, 0, bytes(8))],
};

/** The frames and what RFC 9113 or 7541 demands: an error of the stream or of the connection, with its code. */
const INVALID: Record<string, readonly [outcome: string, Frames]> = {
  "data on an idle stream": ["connection 1", (id) => [frame(DATA, 0, id, bytes(1))]],
  "reset of an idle stream": ["connection 1", (id) => [cancel(id)]],
  "window update on an idle stream": ["connection 1", (id) => [widen(id, 1)]],
  "even stream": ["connection 1", (id) => [open(id + 1)]],
  "lower stream": ["connection 1", (id) => [open(id + 2), open(id)]],
  "data after the end": ["stream 5", (id) => [...request(id, post("/")), frame(DATA, 0, id, bytes(1))]],
  "headers after the end": ["stream 5", (id) => [...request(id, post("/")), ...request(id, [["a", "b"]])]],
  "data after a reset": ["stream 5", (id) => [open(id), cancel(id), frame(DATA, 0, id, bytes(1))]],
  "headers after a reset": ["connection 5", (id) => [open(id), cancel(id), open(id)]],
  "data on stream 0": ["connection 1", () => [frame(DATA, 0, 0, bytes(1))]],
  "headers on stream 0": ["connection 1", () => [open(0)]],
  "priority on stream 0": ["connection 1", () => [frame(PRIORITY, 0, 0, priority(1))]],
  "reset of stream 0": ["connection 1", () => [cancel(0)]],
  "settings on a stream": ["connection 1", (id) => [frame(SETTINGS, 0, id)]],
  "ping on a stream": ["connection 1", (id) => [frame(PING, 0, id, bytes(8))]],
  "goaway on a stream": ["connection 1", (id) => [frame(GOAWAY, 0, id, bytes(8))]],
  "push promise": [
    "connection 1",
    (id) => [open(id), frame(PUSH_PROMISE, END_HEADERS, id, Buffer.concat([uint32(2), REQUEST]))],
  ],
  "oversized frame": ["connection 6", (id) => [open(id), frame(DATA, 0, id, bytes(16_385))]],
  "short priority": ["connection 6", (id) => [frame(PRIORITY, 0, id, bytes(4))]],
  "short reset": ["connection 6", (id) => [open(id), frame(RST_STREAM, 0, id, bytes(3))]],
  "short settings": ["connection 6", () => [frame(SETTINGS, 0, 0, bytes(3))]],
  "acknowledgement with settings": ["connection 6", () => [frame(SETTINGS, ACK, 0, bytes(6))]],
  "short ping": ["connection 6", () => [frame(PING, 0, 0, bytes(6))]],
  "short goaway": ["connection 6", () => [frame(GOAWAY, 0, 0, bytes(4))]],
  "short window update": ["connection 6", () => [frame(WINDOW_UPDATE, 0, 0, bytes(3))]],
  "too much padding of data": ["connection 1", (id) => [open(id), frame(DATA, PADDED, id, Buffer.of(2, 0))]],
  "too much padding of headers": ["connection 1", (id) => [frame(HEADERS, WHOLE | PADDED, id, Buffer.of(2, 0x82))]],
  "headers that depend on themselves": [
    "stream 1",
    (id) => [frame(HEADERS, WHOLE | WITH_PRIORITY, id, Buffer.concat([priority(id), REQUEST]))],
  ],
  "priority that depends on itself": ["connection 1", (id) => [frame(PRIORITY, 0, id, priority(id))]],
  "push setting of 2": ["connection 1", () => [setting(2, 2)]],
  "oversized initial window": ["connection 3", () => [setting(4, MAX_WINDOW + 1)]],
  "small frame size": ["connection 1", () => [setting(5, 16_383)]],
  "large frame size": ["connection 1", () => [setting(5, 2 ** 24)]],
  "increment of 0": ["connection 1", () => [widen(0, 0)]],
  "increment of 0 on a stream": ["stream 1", (id) => [open(id), widen(id, 0)]],
  "window overflow": ["connection 3", () => [widen(0, MAX_WINDOW)]],
  "window overflow on a stream": ["stream 3", (id) => [open(id), widen(id, MAX_WINDOW)]],
  "window overflow by a setting": ["connection 3", (id) => [open(id), widen(id, 1), setting(4, MAX_WINDOW)]],
  "stray continuation": ["connection 1", (id) => [open(id), frame(CONTINUATION, END_HEADERS, id)]],
  "continuation of another stream": [
    "connection 1",
    (id) => [frame(HEADERS, 0, id, REQUEST), frame(CONTINUATION, END_HEADERS, id + 2)],
  ],
  "frame within a header block": ["connection 1", (id) => [frame(HEADERS, 0, id, REQUEST), frame(0x55, 0, 0)]],
  "trailers without the end": ["stream 1", (id) => [open(id), frame(HEADERS, END_HEADERS, id, block([["a", "b"]]))]],
  "pseudo-header in trailers": ["stream 1", (id) => [open(id), ...request(id, [[":method", "POST"]])]],
  "upper-case name": ["stream 1", having("A", "b")],
  "line feed in a value": ["stream 1", having("a", "b\nc")],
  "connection header": ["stream 1", having("connection", "close")],
  "te: gzip": ["stream 1", having("te", "gzip")],
  "unknown pseudo-header": ["stream 1", having(":a", "b")],
  "status in a request": ["stream 1", having(":status", "200")],
  "second path": ["stream 1", having(":path", "/")],
  "late pseudo-header": ["stream 1", (id) => request(id, [["a", "b"], ...post("/")])],
  "empty path": ["stream 1", (id) => request(id, post(""))],
  "no method": ["stream 1", without(":method")],
  "no scheme": ["stream 1", without(":scheme")],
  "no path": ["stream 1", without(":path")],
  "content-length that is no number": ["stream 1", having("content-length", "x")],
  "content-length without data": ["stream 1", having("content-length", "1")],
  "less than the content-length": [
    "stream 1",
    (id) => [open(id, [["content-length", "2"]]), frame(DATA, END_STREAM, id, bytes(1))],
  ],
  "more than the content-length": [
    "stream 1",
    (id) => [open(id, [["content-length", "2"]]), frame(DATA, 0, id, bytes(3))],
  ],
  "index 0": ["connection 9", endingIn(0x80)],
  "index beyond the table": ["connection 9", endingIn(0xfe)],
  "truncated field": ["connection 9", endingIn(0x40, 5, 0x61)],
  "late table size update": ["connection 9", endingIn(0x20)],
  "oversized table": [
    "connection 9",
    (id) => [frame(HEADERS, WHOLE, id, Buffer.concat([Buffer.of(0x3f, 0xe2, 0x1f), REQUEST]))],
  ],
  "Huffman padding of zeros": ["connection 9", endingIn(0, 1, 0x61, 0x81, 0x18)],
  "long Huffman padding": ["connection 9", endingIn(0, 1, 0x61, 0x82, 0x1f, 0xff)],
  "Huffman EOS": ["connection 9", endingIn(0, 1, 0x61, 0x84, 0xff, 0xff, 0xff, 0xff)],
};

/** Where `node:http2` accepts what this server rejects. */
const DIFFERENCES: Record<string, string> = {
  "lower stream": "nghttp2 ignores it; section 5.1.1 demands an error of the connection",
  "data after a reset": "nghttp2 ignores it; section 6.1 demands an error of the stream",
  "headers after a reset": "nghttp2 ignores them; section 5.1.1 forbids reusing an identifier",
  "line feed in a value": "Node drops the header; section 8.2.1 makes the request malformed",
  "priority on stream 0": "nghttp2 ignores it; section 6.3 demands an error of the connection",
  "priority that depends on itself": "nghttp2 ignores it; section 5.3.1 of RFC 7540 forbids it",
};

async function outcomeOf(port: number, frames: Buffer[]): Promise<string> {
  const client = new RawClient(port);
  await client.sync();
  client.send(...frames);
  // Twice, since the answer to a ping may overtake other frames.
  await client.sync();
  await client.sync();
  const wasDropped = client.socket.destroyed;
  client.socket.destroy();
  const goAway = client.frames.find(({ type }) => type === GOAWAY);
  if (goAway !== undefined) return `connection ${goAway.payload.readUInt32BE(4)}`;
  const reset = client.frames.find(({ type }) => type === RST_STREAM);
  if (reset !== undefined) return `stream ${reset.payload.readUInt32BE(0)}`;
  return wasDropped ? "dropped" : "accepted";
}

async function servers(): Promise<{ ours: number; node: number }> {
  const server = createServer().listen(0, "127.0.0.1");
  server.on("stream", (stream) => stream.on("error", () => {}));
  server.on("session", (session) => onFinished.push(() => session.destroy()));
  const onFinished: (() => void)[] = [];
  onTestFinished(() => {
    for (const close of onFinished) close();
    server.close();
  });
  await once(server, "listening");
  return { ours: (await serve({}, { gateway: async () => {} })).number, node: (server.address() as AddressInfo).port };
}

test("each violation gets the error that the RFCs name, and node:http2 rejects it too", async () => {
  const { ours, node } = await servers();
  for (const [name, [outcome, frames]] of Object.entries(INVALID)) {
    expect.soft(await outcomeOf(ours, frames(1)), name).toBe(outcome);
    // A server may escalate the error of a stream, and the versions of nghttp2 differ in that.
    if (!(name in DIFFERENCES)) expect.soft(await outcomeOf(node, frames(1)), `node: ${name}`).not.toBe("accepted");
  }
});

test("random sequences of frames are accepted or rejected as by node:http2", async () => {
  const { ours, node } = await servers();
  const valid = fc.array(fc.constantFrom(...Object.keys(VALID)), { maxLength: 6 });
  const invalid = fc.constantFrom(...Object.keys(INVALID).filter((name) => !(name in DIFFERENCES)));
  const check = async (names: string[], last: string | null) => {
    const [expected, violation] = INVALID[last ?? ""] ?? ["accepted", () => []];
    const frames = [...names.map((name) => VALID[name] as Frames), violation].flatMap((make, at) => make(1 + 4 * at));
    expect(await outcomeOf(ours, frames)).toBe(expected);
    expect((await outcomeOf(node, frames)) === "accepted").toBe(expected === "accepted");
  };
  await fc.assert(fc.property(valid, fc.option(invalid, { freq: 3 }), check), { seed: 9113, numRuns: 200 });
});
