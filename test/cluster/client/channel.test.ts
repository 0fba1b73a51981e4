import { MessageChannel } from "node:worker_threads";
import { describe, expect, it, onTestFinished } from "vitest";
import { Call, type CallOptions, DEFAULT_OPTIONS } from "../../../src/cluster/client/call.ts";
import { Channel, type ChannelOwner } from "../../../src/cluster/client/channel.ts";
import { AppEnd } from "../../../src/cluster/client/channel-ends.ts";
import { LaterWrites } from "../../../src/cluster/client/later-writes.ts";
import { CLIENT_CLOCK } from "../../../src/cluster/client/proposer.ts";
import type { ChannelReply, ChannelRequest } from "../../../src/cluster/client/protocol.ts";
import { encodeResults, pack } from "../../../src/machine/codec/codec.ts";
import { stampBatch, wholeOf } from "../../../src/raft/entry.ts";

/** Returns a channel, the peer's end of it, and a list of what the channel reported to its owner. */
function setUp() {
  const { port1, port2: peer } = new MessageChannel();
  const received: unknown[] = [];
  const owner: ChannelOwner = {
    writes: new LaterWrites(undefined),
    isLeader: () => true,
    onReport: (_channel, { kind }) => received.push([kind]),
    onFirstAnswer: () => {},
    onResult: (_channel, _call, id, { result }, index, term) => received.push(["settled", id, result, index, term]),
    onRefused: (_channel, _call, id, error) => received.push(["refused", id, error.code]),
    onClosed: () => received.push(["closed"]),
  };
  const channel = new Channel("p1", new AppEnd(port1), CLIENT_CLOCK, owner);
  const requests: ChannelRequest[] = [];
  peer.on("message", (request: ChannelRequest) => requests.push(request));
  onTestFinished(() => peer.close());
  return { channel, peer, received, requests, reply: (...replies: ChannelReply[]) => peer.postMessage(replies) };
}

function call(kind: CallOptions["kind"], onAppended?: CallOptions["onAppended"], data = pack("x")): Call {
  const ignore = () => {};
  return new Call(wholeOf(data), { ...DEFAULT_OPTIONS, kind, onAppended }, 0, ignore, ignore);
}

/** Waits for several iterations of the event loop, so that posted messages arrive. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setTimeout(resolve, 1));
}

const results = (...values: unknown[]) => encodeResults(values.map((result) => ({ result, threw: undefined })));

describe("a channel", () => {
  it("handles the last replies of a peer that has ended, then reports the end, once", async () => {
    const { channel, peer, received, reply } = setUp();
    channel.add(call("propose"));
    channel.add(call("propose"));
    await turns();
    channel.add(call("propose"));
    reply({ kind: "results", firstId: 1, count: 1, index: 7, term: 2, results: results("one") });
    channel.end();
    expect(received).toEqual([["settled", 1, "one", 7, 2], ["closed"]]);
    await channel.closed;
    peer.close();
    await turns();
    expect(received).toHaveLength(2);
  });

  it("splits commands into several messages if they are large together", async () => {
    const { channel, requests } = setUp();
    for (let at = 0; at < 5; at++) channel.add(call("propose", undefined, new Uint8Array(100 << 10)));
    await turns();
    expect(requests).toMatchObject([
      { firstId: 1, count: 2 },
      { firstId: 3, count: 2 },
      { firstId: 5, count: 1 },
    ]);
  });

  it("sends the commands of one loop iteration as one message, and numbers them", async () => {
    const { channel, requests } = setUp();
    for (let at = 0; at < 3; at++) channel.add(call("propose"));
    expect(requests).toEqual([]);
    await turns();
    expect(requests).toMatchObject([{ kind: "propose", firstId: 1, count: 3, notifyAppended: false }]);
    const [request] = requests;
    if (request?.kind !== "propose") throw new Error("no commands");
    expect(stampBatch(request.packed, { firstIndex: 1, term: 1, time: 0 }).lastIndex).toBe(3);
    channel.add(call("propose"));
    await turns();
    expect(requests[1]).toMatchObject({ firstId: 4, count: 1 });
  });

  it("keeps the order of commands, including those with an onAppended callback", async () => {
    const { channel, requests } = setUp();
    channel.add(call("propose"));
    channel.add(call("propose"));
    channel.add(call("propose", () => {}));
    channel.add(call("propose"));
    await turns();
    expect(requests).toMatchObject([
      { kind: "propose", firstId: 1, count: 2, notifyAppended: false },
      { kind: "propose", firstId: 3, count: 1, notifyAppended: true },
      { kind: "propose", firstId: 4, count: 1, notifyAppended: false },
    ]);
  });

  it("sends queries after the commands of the same loop iteration, grouped by their consistency", async () => {
    const { channel, requests, received, reply } = setUp();
    const calls = (["propose", "linearizable", "propose", "linearizable", "local", "propose"] as const).map((kind) =>
      call(kind),
    );
    for (const one of calls) channel.add(one);
    await turns();
    expect(requests).toMatchObject([
      { kind: "propose", firstId: 1, count: 3 },
      { kind: "query", firstId: 4, count: 2, consistency: "linearizable" },
      { kind: "query", firstId: 6, count: 1, consistency: "local" },
    ]);
    expect(calls.map(({ id }) => id)).toEqual([1, 4, 2, 5, 6, 3]);
    reply({ kind: "answers", firstId: 5, answers: results("second"), index: 9 });
    await turns();
    expect(received).toEqual([["settled", 5, "second", 9, 0]]);
  });

  it("notifies the peer in one message which queries were cancelled", async () => {
    const { channel, requests } = setUp();
    const queries = Array.from({ length: 4 }, () => call("linearizable"));
    for (const one of queries) channel.add(one);
    await turns();
    for (const one of [3, 0, 2]) channel.withdraw(queries[one] as Call);
    await turns();
    expect(requests.slice(1)).toEqual([{ kind: "cancel", ids: [4, 1, 3] }]);
  });

  it("sends up to 32 queries of the same consistency in one message", async () => {
    const { channel, requests } = setUp();
    for (let at = 0; at < 70; at++) channel.add(call("linearizable"));
    for (let at = 0; at < 2; at++) channel.add(call("lease"));
    await turns();
    expect(requests).toMatchObject([
      { kind: "query", firstId: 1, count: 32, consistency: "linearizable" },
      { kind: "query", firstId: 33, count: 32, consistency: "linearizable" },
      { kind: "query", firstId: 65, count: 6, consistency: "linearizable" },
      { kind: "query", firstId: 71, count: 2, consistency: "lease" },
    ]);
  });

  it("gives each command its own result, once", async () => {
    const { channel, received, reply } = setUp();
    const appended: unknown[] = [];
    for (let at = 0; at < 3; at++) channel.add(call("propose", (where) => appended.push(where)));
    channel.add(call("linearizable"));
    await turns();
    reply(
      { kind: "appended", firstId: 1, count: 3, index: 10, term: 2 },
      { kind: "results", firstId: 2, count: 2, index: 11, term: 2, results: results("b", "c") },
      { kind: "answers", index: 0, firstId: 4, answers: results("d") },
      { kind: "results", firstId: 1, count: 1, index: 10, term: 2, results: results("a") },
      { kind: "results", firstId: 1, count: 1, index: 10, term: 2, results: results("again") },
    );
    await turns();
    expect(appended).toEqual([10, 11, 12].map((index) => ({ index, term: 2 })));
    expect(received).toEqual([
      ["settled", 2, "b", 11, 2],
      ["settled", 3, "c", 12, 2],
      ["settled", 4, "d", 0, 0],
      ["settled", 1, "a", 10, 2],
    ]);
  });

  it("reports refusals, leaders and applied entries in the order in which they arrive", async () => {
    const { channel, received, reply } = setUp();
    channel.add(call("propose"));
    channel.add(call("propose"));
    await turns();
    const error = { code: "ERR_NOT_LEADER", message: "no", outcome: "not-applied" } as const;
    reply(
      { kind: "leader", term: 3, leader: "p2" },
      { kind: "refused", firstId: 1, count: 2, error },
      { kind: "applied", incarnation: 1, entries: [{ index: 1, term: 1, kind: "noop" }] },
    );
    await turns();
    expect(received).toEqual([
      ["leader"],
      ["refused", 1, "ERR_NOT_LEADER"],
      ["refused", 2, "ERR_NOT_LEADER"],
      ["applied"],
    ]);
  });

  it("counts a withdrawn attempt as in flight until the peer replies, even twice", async () => {
    const { channel, received, reply, requests } = setUp();
    const [sent, other, unsent] = [call("local"), call("local"), call("local")];
    channel.add(sent);
    channel.add(other);
    await turns();
    channel.add(unsent);
    channel.withdraw(unsent);
    channel.withdraw(sent);
    expect([sent.indeterminate, unsent.indeterminate]).toEqual([1, 0]);
    const error = { code: "ERR_ABORTED", message: "cancelled", outcome: "not-applied" } as const;
    reply({ kind: "refused", firstId: 1, count: 1, error });
    await turns();
    expect(channel.inFlightBytes).toBeGreaterThan(0);
    reply({ kind: "answers", firstId: 1, index: 1, answers: results(undefined, "b") });
    await turns();
    expect(received).toEqual([
      ["refused", 1, "ERR_ABORTED"],
      ["settled", 2, "b", 1, 0],
    ]);
    expect(requests.map(({ kind }) => kind)).toEqual(["query", "cancel"]);
    expect(channel.inFlightBytes).toBe(0);
  });

  it("sends a call only once if it was withdrawn and added again before anything was sent", async () => {
    const { channel, requests } = setUp();
    const [first, second] = [call("propose"), call("propose")];
    channel.add(first);
    channel.add(second);
    channel.withdraw(first);
    channel.add(first);
    await turns();
    expect(requests).toMatchObject([{ kind: "propose", firstId: 1, count: 2 }]);
    expect([second.id, first.id]).toEqual([1, 2]);
  });

  it("sends calls before the loop iteration ends as soon as there are 512 of them", async () => {
    const { channel, requests, received } = setUp();
    for (let at = 0; at < 1_700; at++) channel.add(call("propose"));
    channel.end();
    expect(received).toEqual([["closed"]]);
    await turns();
    expect(requests.map((request) => request.kind === "propose" && request.count)).toEqual([512, 512, 512]);
  });

  it("does not send a call that was withdrawn in the same loop iteration, but sends those around it", async () => {
    const { channel, requests, reply, received } = setUp();
    const calls = Array.from({ length: 3 }, () => call("propose"));
    for (const one of calls) channel.add(one);
    channel.withdraw(calls[1] as Call);
    await turns();
    expect(requests).toMatchObject([{ kind: "propose", count: 2 }]);
    reply({ kind: "results", firstId: 1, count: 2, index: 1, term: 1, results: results("first", "third") });
    await turns();
    expect(received).toEqual([
      ["settled", 1, "first", 1, 1],
      ["settled", 2, "third", 2, 1],
    ]);
  });

  it("reports the end of the peer's thread after the last replies", async () => {
    const { channel, received, peer, reply } = setUp();
    for (let at = 0; at < 3; at++) channel.add(call("propose"));
    await turns();
    reply({ kind: "results", firstId: 1, count: 1, index: 1, term: 1, results: results("last") });
    peer.close();
    await turns();
    expect(received).toEqual([["settled", 1, "last", 1, 1], ["closed"]]);
  });

  it("still settles the other calls when a caller's callback throws", async () => {
    const { channel, received, reply } = setUp();
    const uncaught: unknown[] = [];
    const listeners = process.listeners("uncaughtException");
    process.removeAllListeners("uncaughtException");
    process.once("uncaughtException", (error) => uncaught.push(error));
    onTestFinished(() => {
      for (const listener of listeners) process.on("uncaughtException", listener);
    });
    const mistake = new Error("a mistake of the caller's");
    channel.add(
      call("propose", () => {
        throw mistake;
      }),
    );
    await turns();
    reply(
      { kind: "appended", firstId: 1, count: 1, index: 1, term: 1 },
      { kind: "results", firstId: 1, count: 1, index: 1, term: 1, results: results("a") },
    );
    await turns();
    expect(received).toEqual([["settled", 1, "a", 1, 1]]);
    expect(uncaught).toEqual([mistake]);
  });
});
