import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import { CODES } from "../../../../src/services/etcd/errors.ts";
import type { LongMessage, Method, RpcCall } from "../../../../src/services/etcd/transport/call.ts";
import {
  CANCEL,
  DATA,
  END_STREAM,
  GOAWAY,
  HEADERS,
  INTERNAL_ERROR,
  MAX_WINDOW,
  RST_STREAM,
  WINDOW_UPDATE,
} from "../../../../src/services/etcd/transport/http2/frames.ts";
import { frame, GREETING, grpc, message, setting, uint32, unary } from "./raw-client.ts";
import { answering, ask, eventually, MIB, serve } from "./serve.ts";

/** A long message of pages of 1 MiB that records its use. */
function pages(count: number) {
  const seen = { pulled: 0, isClosed: false };
  async function* parts() {
    try {
      while (seen.pulled < count) yield Buffer.alloc(MIB, seen.pulled++);
    } finally {
      seen.isClosed = true;
    }
  }
  return { seen, long: { length: count * MIB, parts: parts() } satisfies LongMessage };
}

const bidi: Method = (call) => ({ onMessage: (request) => call.send(request), onEnd: () => call.end() });

describe("a call of gRPC", () => {
  it.each([
    ["no message", Buffer.alloc(0)],
    ["half a prefix", Buffer.of(0, 0)],
    ["half a message", message("abc").subarray(0, 6)],
    ["a second message", Buffer.concat([message("a"), message("b")])],
  ])("fails without being executed when a unary request has %s", async (_, bytes) => {
    const executed = vi.fn((request: Buffer) => request);
    const client = (await serve({ "/put": answering(executed) })).raw();
    client.send(grpc(1, "/put"), frame(DATA, 0, 1, bytes.subarray(0, 6)));
    await client.sync();
    client.send(frame(DATA, END_STREAM, 1, bytes.subarray(6)));
    expect(await client.status(1)).toBe(CODES.INTERNAL);
    expect(executed).not.toHaveBeenCalled();
  });

  it("fails when a stream ends within a message", async () => {
    const client = (await serve({ "/bidi": bidi })).raw();
    client.send(grpc(1, "/bidi"), frame(DATA, END_STREAM, 1, Buffer.concat([message("a"), Buffer.of(0)])));
    expect(await client.status(1)).toBe(CODES.INTERNAL);
  });

  it("ends at its deadline, and fails when that is malformed", async () => {
    const onClose = vi.fn();
    const client = (await serve({ "/wait": () => ({ onMessage() {}, onClose }) })).raw();
    client.send(
      ...["99999999H", "60m", "20000u", "1x"].map((timeout, at) =>
        grpc(1 + 2 * at, "/wait", [["grpc-timeout", timeout]]),
      ),
    );
    expect(await client.status(3)).toBe(CODES.DEADLINE_EXCEEDED);
    expect(await client.status(5)).toBe(CODES.DEADLINE_EXCEEDED);
    expect(await client.status(7)).toBe(CODES.INTERNAL);
    expect(onClose).toHaveBeenCalledTimes(2);
  });

  it("is closed when its method ends it at once", async () => {
    const onClose = vi.fn();
    const method: Method = (call) => {
      call.end();
      return { onMessage() {}, onClose };
    };
    const client = (await serve({ "/end": method })).raw();
    client.send(unary(1, "/end"));
    expect(await client.status(1)).toBe(CODES.OK);
    expect(onClose).toHaveBeenCalledOnce();
  });

  it("is neither dispatched nor answered during a pause", async () => {
    const { raw, pause } = await serve();
    const client = raw();
    pause.begin();
    client.send(unary(1, "/echo"), unary(3, "/missing"));
    await client.sync();
    expect(client.frames.filter(({ id }) => id > 0)).toEqual([]);
    pause.end();
    expect([await client.status(1), await client.status(3)]).toEqual([CODES.OK, CODES.UNIMPLEMENTED]);
  });
});

describe("a long message", () => {
  it("arrives whole and before what follows, even if that fills the budget", async () => {
    const method: Method = (call) => ({
      onMessage() {
        call.send(pages(3).long);
        call.send(Buffer.alloc(2 * MIB, 9));
        call.send({ length: 0, parts: [] });
        call.end();
      },
    });
    const { session } = await serve({ "/long": method }, { limits: { maxConnectionBytes: MIB } });
    const long = Buffer.concat([0, 1, 2].map((fill) => Buffer.alloc(MIB, fill)));
    const expected = Buffer.concat([message(long), message(Buffer.alloc(2 * MIB, 9)), message("")]);
    expect((await ask(session(), "/long")).equals(expected)).toBe(true);
  });

  it("is pulled as the client reads, holds up no other call, and is closed by a reset", async () => {
    const { seen, long } = pages(100);
    const client = (await serve({ "/long": answering(() => long) })).raw();
    client.send(frame(WINDOW_UPDATE, 0, 0, uint32(100 * MIB)), unary(1, "/long"));
    await eventually(() => expect(seen.pulled).toBe(1));
    client.send(unary(3, "/echo"));
    expect(await client.status(3)).toBe(CODES.OK);
    expect(seen).toEqual({ pulled: 1, isClosed: false });
    client.send(frame(RST_STREAM, 0, 1, uint32(CANCEL)));
    await eventually(() => expect(seen).toEqual({ pulled: 1, isClosed: true }));
  });

  it("is charged for the part that may be read ahead while its window is closed", async () => {
    const { raw, budget } = await serve({ "/long": answering(() => pages(3).long) });
    const client = raw();
    client.send(setting(4, MIB + 5), frame(WINDOW_UPDATE, 0, 0, uint32(100 * MIB)), unary(1, "/long"));
    await client.find(() => client.frames.reduce((sum, { payload }) => sum + payload.length, 0) > MIB);
    await client.sync();
    expect(budget.bytes).toBeGreaterThan(MIB);
    client.send(frame(WINDOW_UPDATE, 0, 1, uint32(2 * MIB)));
    expect(await client.status(1)).toBe(CODES.OK);
  });

  it("uses the client's frame size, and is not limited by the budget", async () => {
    const { raw } = await serve({ "/long": answering(() => pages(20).long) }, { limits: { maxClientBytes: MIB } });
    const client = raw();
    client.send(
      setting(4, MAX_WINDOW),
      setting(5, 100_000),
      frame(WINDOW_UPDATE, 0, 0, uint32(100 * MIB)),
      unary(1, "/long"),
    );
    expect(await client.status(1)).toBe(CODES.OK);
    const lengths = client.frames.filter(({ type }) => type === DATA).map(({ payload }) => payload.length);
    expect([Math.max(...lengths), lengths.reduce((sum, length) => sum + length)]).toEqual([100_000, 20 * MIB + 5]);
  });

  it.each<[string, LongMessage["parts"]]>([
    ["throws", { [Symbol.iterator]: () => expect.unreachable() }],
    ["is too short", [Buffer.of(1)]],
    ["is too long", [Buffer.of(1, 2, 3)]],
  ])("resets the stream when it %s", async (_, parts) => {
    const client = (await serve({ "/long": answering(() => ({ length: 2, parts })) })).raw();
    client.send(unary(1, "/long"));
    expect((await client.find(({ type }) => type === RST_STREAM))?.payload).toEqual(uint32(INTERNAL_ERROR));
  });

  it("congests its call until the client has read it", async () => {
    const calls: RpcCall[] = [];
    const method: Method = (call) => ({ onMessage: () => void calls.push(call) });
    const client = (await serve({ "/long": method })).raw();
    client.send(unary(1, "/long"));
    await client.sync();
    const call = calls[0] as RpcCall;
    call.send(pages(3).long);
    await client.sync();
    expect(call.isCongested).toBe(true);
    client.send(setting(4, MAX_WINDOW), frame(WINDOW_UPDATE, 0, 0, uint32(100 * MIB)));
    await call.drained();
    expect(call.isCongested).toBe(false);
  });
});

describe("a port", () => {
  it("takes a preface that arrives byte by byte", async () => {
    const client = (await serve()).raw(Buffer.alloc(0));
    for (const byte of Buffer.concat([GREETING, unary(1, "/echo")])) {
      await new Promise((resolve) => client.socket.write(Buffer.of(byte), resolve));
      await nextTurn();
    }
    expect(await client.status(1)).toBe(CODES.OK);
  });

  it("confirms a smaller header table", async () => {
    const client = (await serve()).raw();
    client.send(setting(1, 0), unary(1, "/echo"));
    expect((await client.find(({ type }) => type === HEADERS))?.payload[0]).toBe(0x20);
  });

  it("sends GOAWAY when it closes, and none when its member is down", async () => {
    const { raw, port } = await serve();
    const dropped = raw();
    await dropped.sync();
    port.setOpen(false);
    expect(await dropped.find(({ type }) => type === GOAWAY)).toBeUndefined();
    port.setOpen(true);
    const client = raw();
    client.send(unary(5, "/echo"));
    await client.status(5);
    await port.close();
    expect((await client.find(({ type }) => type === GOAWAY))?.payload).toEqual(Buffer.concat([uint32(5), uint32(0)]));
  });
});
