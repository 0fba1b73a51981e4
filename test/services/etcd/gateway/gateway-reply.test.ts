import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it } from "vitest";
import { Reply } from "../../../../src/services/etcd/gateway/reply.ts";
import { StreamCall } from "../../../../src/services/etcd/gateway/stream-call.ts";
import { encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import type { Exchange } from "../../../../src/services/etcd/transport/exchange.ts";
import { Pause } from "../../../../src/services/etcd/transport/pause.ts";

/** A stream whose client reads so many characters, and then stops until it leaves. */
function streamTo(capacity: number) {
  const closing = new AbortController();
  const closed = new Promise<void>((resolve) => closing.signal.addEventListener("abort", () => resolve()));
  const client = { text: "", status: 0, outcome: "", closed, leave: () => closing.abort() };
  const finish = (outcome: string) => {
    client.outcome = outcome;
    client.leave();
  };
  const isCongested = () => client.text.length > capacity && !closing.signal.aborted;
  const exchange: Partial<Exchange> = {
    headers: {},
    get isClosed() {
      return closing.signal.aborted;
    },
    get isCongested() {
      return isCongested();
    },
    drained: async () => (isCongested() ? closed : undefined),
    withPages: (_, write) => write(),
    respond(status) {
      client.status = status;
    },
    write(text) {
      client.text += text;
    },
    end: () => finish("ended"),
    abort: () => finish("aborted"),
    whenClosed: (listener) => void closed.then(listener),
  };
  const pause = new Pause();
  return { client, pause, call: new StreamCall(new Reply(exchange as Exchange, pause, {}), "WatchResponse") };
}

const PART = encode("WatchResponse", {
  events: Array.from({ length: 1_000 }, () => ({ kv: { key: "a".repeat(50) } })),
});

/** A response of so many thousand events. */
function events(count: number, failAt = -1) {
  const source = { pulled: 0, isReleased: false };
  function* parts() {
    try {
      for (; source.pulled < count; source.pulled++) {
        if (source.pulled === failAt) throw new Error("the store has gone");
        yield PART;
      }
    } finally {
      source.isReleased = true;
    }
  }
  return { source, message: { length: count * PART.length, parts: parts() } };
}

it("writes long and short messages in order, and yields to the event loop", async () => {
  const { client, call } = streamTo(Number.POSITIVE_INFINITY);
  const { source, message } = events(30);
  call.send(message);
  call.send(encode("WatchResponse", { watch_id: 2n }));
  expect(call.isCongested).toBe(true);
  await nextTurn();
  expect(source.pulled).toBeLessThan(10);
  await call.drained();
  call.end();
  await client.closed;
  const [first = "", ...others] = client.text.split("\n");
  expect(JSON.parse(first).result.events).toHaveLength(30_000);
  expect(others).toEqual(['{"result":{"watch_id":"2"}}', ""]);
});

it("pulls a message of 1 GB only as the client reads, and releases it when the client leaves", async () => {
  const { client, call } = streamTo(100_000);
  const { source, message } = events(20_000);
  call.send(message);
  for (let turn = 0; turn < 100; turn++) await nextTurn();
  expect(source.pulled).toBeLessThan(10);
  const drained = call.drained();
  client.leave();
  await drained;
  expect(source.isReleased).toBe(true);
});

it("lets one large message begin in each iteration of the event loop", async () => {
  const streams = Array.from({ length: 20 }, () => streamTo(Number.POSITIVE_INFINITY));
  for (const { call } of streams) {
    call.send(PART);
    call.end();
  }
  await nextTurn();
  await nextTurn();
  expect(streams.filter(({ client }) => client.text !== "").length).toBeLessThan(4);
  await Promise.all(streams.map(({ client }) => client.closed));
});

it("releases a message when its paused member crashes", async () => {
  const { client, call, pause } = streamTo(Number.POSITIVE_INFINITY);
  const { source, message } = events(30);
  pause.begin();
  call.send(message);
  const drained = call.drained();
  for (let turn = 0; turn < 10; turn++) await nextTurn();
  pause.drop();
  client.leave();
  await drained;
  expect([client.text, source.isReleased]).toEqual(["", true]);
});

it.each([
  [0, 500, "ended"],
  [20, 200, "aborted"],
])("a message that fails at part %i has status %i, and is %s", async (failAt, status, outcome) => {
  const { client, call } = streamTo(Number.POSITIVE_INFINITY);
  call.send(events(30, failAt).message);
  await client.closed;
  expect(client).toMatchObject({ status, outcome });
});
