import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { CODES } from "../../../../src/services/etcd/errors.ts";
import { limitsOf } from "../../../../src/services/etcd/limits.ts";
import type { Method } from "../../../../src/services/etcd/transport/call.ts";
import {
  CANCEL,
  DATA,
  END_HEADERS,
  ENHANCE_YOUR_CALM,
  HEADERS,
  PING,
  PREFACE,
  REFUSED_STREAM,
  RST_STREAM,
} from "../../../../src/services/etcd/transport/http2/frames.ts";
import { block, frame, GREETING, grpc, message, post, setting, uint32, unary } from "./raw-client.ts";
import { answering, ask, eventually, MIB, serve } from "./serve.ts";

const ids = (count: number) => Array.from({ length: count }, (_, at) => 1 + 2 * at);
const isRefusal = ({ type, payload }: { type: number; payload: Buffer }) =>
  type === RST_STREAM && payload.equals(uint32(REFUSED_STREAM));

/** Work that lasts until the test releases it. */
function slowWork() {
  let release = () => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const work = {
    started: 0,
    release,
    start() {
      work.started++;
      return released;
    },
  };
  return work;
}

describe("the memory of clients", () => {
  it("holds back requests while responses are unread, and serves other connections", async () => {
    let served = 0;
    const large = answering(() => Buffer.alloc(MIB, served++));
    const { raw, session } = await serve({ "/large": large }, { limits: { maxConnectionBytes: 16 * MIB } });
    const client = raw();
    client.send(setting(4, 1));
    for (const id of ids(20)) {
      client.send(unary(id, "/large"));
      await client.sync();
    }
    expect(served).toBe(4);
    await ask(session(), "/echo");
    client.send(frame(RST_STREAM, 0, 1, uint32(CANCEL)));
    await eventually(() => expect(served).toBeGreaterThan(4));
  });

  it("lets many large requests through a small budget", async () => {
    let most = 0;
    const measure = answering(() => {
      most = Math.max(most, budget.bytes);
      return Buffer.of();
    });
    const { session, budget } = await serve({ "/put": measure }, { limits: { maxConnectionBytes: 8 * MIB } });
    const client = session();
    await Promise.all(ids(40).map(() => ask(client, "/put", Buffer.alloc(MIB / 2))));
    expect(most).toBeLessThan(8 * MIB);
  });

  it("counts the work of calls that were reset", async () => {
    const work = slowWork();
    const method: Method = () => ({ takesOneMessage: true, onMessage: work.start });
    const client = (await serve({ "/slow": method }, { limits: { maxConnectionBytes: MIB } })).raw();
    client.send(...ids(2_000).flatMap((id) => [unary(id, "/slow"), frame(RST_STREAM, 0, id, uint32(CANCEL))]));
    await client.sync();
    work.release();
    expect(work.started).toBeLessThan(600);
    expect(client.frames.some(isRefusal)).toBe(true);
  });

  it("holds back the messages of a stream while earlier ones are served", async () => {
    const work = slowWork();
    const client = (await serve({ "/slow": () => ({ onMessage: work.start }) })).raw();
    client.send(grpc(1, "/slow"), frame(DATA, 0, 1, Buffer.alloc(5 * 3_000)), unary(3, "/echo"));
    expect(await client.status(3)).toBe(CODES.OK);
    expect(work.started).toBeLessThan(1_100);
    work.release();
    await eventually(() => expect(work.started).toBe(3_000));
  });

  it("refuses streams whose headers or data exceed the budget", async () => {
    const { raw, budget } = await serve({}, { limits: { maxConnectionBytes: MIB } });
    const [headers, data] = [raw(), raw()];
    headers.send(...ids(100).map((id) => grpc(id, "/echo", [["a", "a".repeat(10_000)]])));
    const part = message(Buffer.alloc(30_000)).subarray(0, 16_000);
    data.send(...ids(100).map((id) => grpc(id, "/echo")), ...ids(100).map((id) => frame(DATA, 0, id, part)));
    for (const client of [headers, data]) {
      await client.sync();
      expect(client.frames.some(isRefusal)).toBe(true);
    }
    expect(budget.bytes).toBeLessThan(1.1 * MIB);
  });

  it("resets a stream whose headers expand beyond the limit, and keeps the connection", async () => {
    const client = (await serve()).raw();
    const indexed = block([["a", "a".repeat(4_000)]]).fill(0x40, 0, 1);
    client.send(
      frame(HEADERS, END_HEADERS, 1, Buffer.concat([block(post("/")), indexed, Buffer.alloc(10_000, 0xbe)])),
      unary(3, "/echo"),
    );
    expect((await client.find(({ type }) => type === RST_STREAM))?.payload).toEqual(uint32(ENHANCE_YOUR_CALM));
    expect(await client.status(3)).toBe(CODES.OK);
  });

  it("stops reading pings whose answers are not read, and resumes", async () => {
    const { raw, budget } = await serve();
    const client = raw();
    client.socket.removeAllListeners("data").pause();
    const pings = Buffer.alloc(17 * 1_000_000, frame(PING, 0, 0, Buffer.alloc(8)));
    client.send(pings);
    await eventually(() => expect(budget.bytes).toBeGreaterThan(MIB));
    let received = 0;
    let most = 0;
    client.socket.resume().on("data", ({ length }: Buffer) => {
      received += length;
      most = Math.max(most, budget.bytes);
    });
    await eventually(() => expect(received).toBeGreaterThan(pings.length));
    expect(most).toBeLessThan(2 * MIB);
  });

  it("evicts a stalled connection only when the total is exhausted", async () => {
    const limits = { maxClientBytes: 16 * MIB, requestTimeoutMs: 200 };
    const { raw } = await serve({ "/large": answering((request) => Buffer.alloc(Number(request) * MIB)) }, { limits });
    const [small, large] = [raw(), raw()];
    small.send(unary(1, "/large", "1"));
    // A silent connection outlasts the time after which one counts as stalled.
    await raw(Buffer.alloc(0)).closed;
    await small.sync();
    expect(small.socket.destroyed).toBe(false);
    large.send(unary(1, "/large", "3"));
    await Promise.race([small.closed, large.closed]);
    await Promise.all([small.sync(), large.sync()]);
    expect([small, large].filter(({ socket }) => socket.destroyed)).toHaveLength(1);
  });

  it("closes connections beyond the limit", async () => {
    const { raw } = await serve({}, { limits: { maxConnections: 1 } });
    await raw().sync();
    expect(await raw().find(() => true)).toBeUndefined();
  });

  it("has limits that are validated", () => {
    expect(() => limitsOf({ maxClientBytes: 256 })).toThrow(
      "limits.maxClientBytes: expected a number of at least 1048576, got 256",
    );
    expect(() => limitsOf({ maxStreams: Number.NaN })).toThrow("limits.maxStreams: expected a number");
  });
});

describe("what is half sent", () => {
  const limits = { requestTimeoutMs: 200 };

  it("closes its connection, while an idle stream stays", async () => {
    const { raw } = await serve({ "/watch": () => ({ onMessage() {} }) }, { limits });
    const idle = raw(Buffer.concat([GREETING, grpc(1, "/watch")]));
    const starts = [
      ...["", "PR", "POST / HTTP/1.1\r\nhost:", "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\na"].map(
        (text) => Buffer.from(text),
      ),
      PREFACE,
      Buffer.concat([GREETING, Buffer.of(0)]),
      Buffer.concat([GREETING, frame(HEADERS, 0, 1)]),
    ];
    await Promise.all(starts.map((start) => raw(start).closed));
    await idle.sync();
    expect([idle.socket.destroyed, idle.frames.filter(({ id }) => id > 0)]).toEqual([false, []]);
  });

  it("ends its call", async () => {
    const client = (await serve({ "/watch": () => ({ onMessage() {} }) }, { limits })).raw();
    client.send(
      grpc(1, "/echo"),
      grpc(3, "/echo"),
      frame(DATA, 0, 3, message("a")),
      grpc(5, "/watch"),
      frame(DATA, 0, 5, Buffer.of(0)),
    );
    client.send(frame(HEADERS, END_HEADERS, 7, block(post("/"))));
    for (const id of ids(3)) expect(await client.status(id)).toBe(CODES.DEADLINE_EXCEEDED);
    expect(String((await client.find(({ type, id }) => type === DATA && id === 7))?.payload)).toBe("DEADLINE_EXCEEDED");
  });

  it("includes a handshake of TLS", async () => {
    const file = (name: string) => readFileSync(new URL(`../fixtures/${name}`, import.meta.url));
    const { raw } = await serve(
      {},
      { limits, tls: { cert: file("server.pem"), key: file("server.key"), handshakeTimeout: 1e9 } },
    );
    await raw(Buffer.of(0x16, 3, 1)).closed;
  });
});
