import { MessageChannel } from "node:worker_threads";
import { describe, expect, it, onTestFinished } from "vitest";
import { type Call, Channel, type ChannelOwner, type Treatment } from "../../../src/actors/client/channel.ts";
import type { ChannelReply, ChannelRequest } from "../../../src/actors/shared/protocol.ts";
import { encodeResults, pack } from "../../../src/machine/codec.ts";
import { stampBatch, wholeOf } from "../../../src/raft/entry.ts";

/** Returns a lane, the peer's end of it, and a list of what the lane reported to its owner. */
function setUp() {
  const { port1, port2: peer } = new MessageChannel();
  const heard: unknown[] = [];
  const owner: ChannelOwner<Call> = {
    onLeader: (_lane, term, leader) => heard.push(["leader", term, leader]),
    onSettled: (call, { result }, index, term) => heard.push(["settled", call.id, result, index, term]),
    onGroupSettled: () => heard.push(["group"]),
    onRefused: (call, error) => heard.push(["refused", call.id, error.code]),
    onApplied: (id, incarnation, entries) => heard.push(["applied", id, incarnation, entries.length]),
    onTrace: (id, incarnation, steps) => heard.push(["trace", id, incarnation, steps.length]),
    onClosed: (_lane, unsent, sent) => heard.push(["closed", unsent.length, sent.length]),
  };
  const channel = new Channel("p1", port1, () => {}, owner);
  const requests: ChannelRequest[] = [];
  peer.on("message", (request: ChannelRequest) => requests.push(request));
  onTestFinished(() => peer.close());
  return { channel, peer, heard, requests, reply: (...replies: ChannelReply[]) => peer.postMessage(replies) };
}

function call(kind: Treatment["kind"], onAppended?: Treatment["onAppended"]): Call {
  return {
    data: wholeOf(pack("x")),
    options: { kind, inSession: false, minIndex: 0, onAppended },
    count: 1,
    id: undefined,
  };
}

/** Waits for several turns of the event loop, so that posted messages arrive. */
async function turns(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setTimeout(resolve, 1));
}

const results = (...values: unknown[]) => encodeResults(values.map((result) => ({ result, threw: undefined })));

describe("a lane", () => {
  it("handles the last replies of a peer that has ended, then gives up the other calls, once", async () => {
    const { channel, peer, heard, reply } = setUp();
    channel.add(call("propose"));
    channel.add(call("propose"));
    await turns();
    channel.add(call("propose"));
    reply({ kind: "results", firstId: 1, count: 1, index: 7, term: 2, results: results("one") });
    channel.end();
    expect(heard).toEqual([
      ["settled", 1, "one", 7, 2],
      ["closed", 1, 1],
    ]);
    await channel.closed;
    peer.close();
    await turns();
    expect(heard).toHaveLength(2);
  });

  it("splits commands into several messages if they are large together", async () => {
    const { channel, requests } = setUp();
    for (let at = 0; at < 5; at++) channel.add({ ...call("propose"), data: wholeOf(new Uint8Array(100 << 10)) });
    await turns();
    expect(requests).toMatchObject([
      { firstId: 1, count: 2 },
      { firstId: 3, count: 2 },
      { firstId: 5, count: 1 },
    ]);
  });

  it("sends the commands of one turn as one message, and numbers them", async () => {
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

  it("sends queries after the commands of the same turn, grouped by their consistency", async () => {
    const { channel, requests, heard, reply } = setUp();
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
    expect(heard).toEqual([["settled", 5, "second", 9, 0]]);
  });

  it("tells the peer in one message which queries were cancelled", async () => {
    const { channel, requests } = setUp();
    const queries = Array.from({ length: 4 }, () => call("linearizable"));
    for (const one of queries) channel.add(one);
    await turns();
    for (const one of [3, 0, 2]) expect(queries[one] && channel.forget(queries[one])).toBe(true);
    await turns();
    expect(requests.slice(1)).toEqual([{ kind: "cancel", ids: [4, 1, 3] }]);
  });

  it("sends up to 64 queries of the same consistency in one message", async () => {
    const { channel, requests } = setUp();
    for (let at = 0; at < 70; at++) channel.add(call("linearizable"));
    for (let at = 0; at < 2; at++) channel.add(call("lease"));
    await turns();
    expect(requests).toMatchObject([
      { kind: "query", firstId: 1, count: 64, consistency: "linearizable" },
      { kind: "query", firstId: 65, count: 6, consistency: "linearizable" },
      { kind: "query", firstId: 71, count: 2, consistency: "lease" },
    ]);
  });

  it("gives each command its own result, once", async () => {
    const { channel, heard, reply } = setUp();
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
    expect(heard).toEqual([
      ["settled", 2, "b", 11, 2],
      ["settled", 3, "c", 12, 2],
      ["settled", 4, "d", 0, 0],
      ["settled", 1, "a", 10, 2],
    ]);
  });

  it("reports refusals, leaders and applied entries in the order in which they arrive", async () => {
    const { channel, heard, reply } = setUp();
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
    expect(heard).toEqual([
      ["leader", 3, "p2"],
      ["refused", 1, "ERR_NOT_LEADER"],
      ["refused", 2, "ERR_NOT_LEADER"],
      ["applied", "p1", 1, 1],
    ]);
  });

  it("tells whether the peer may have a forgotten call, and ignores the answer to it", async () => {
    const { channel, heard, reply, requests } = setUp();
    const sent = call("propose");
    channel.add(sent);
    await turns();
    const unsent = call("propose");
    channel.add(unsent);
    expect(channel.forget(unsent)).toBe(false);
    expect(channel.forget(sent)).toBe(true);
    reply({ kind: "results", firstId: 1, count: 1, index: 1, term: 1, results: results("late") });
    await turns();
    expect(heard).toEqual([]);
    expect(requests).toHaveLength(1);
  });

  it("sends a call only once if it was forgotten and added again before anything was sent", async () => {
    const { channel, requests } = setUp();
    const [first, second] = [call("propose"), call("propose")];
    channel.add(first);
    channel.add(second);
    channel.forget(first);
    channel.add(first);
    await turns();
    expect(requests).toMatchObject([{ kind: "propose", firstId: 1, count: 2 }]);
    expect([second.id, first.id]).toEqual([1, 2]);
  });

  it("sends calls before the turn ends as soon as there are 512 of them", async () => {
    const { channel, requests, heard } = setUp();
    for (let at = 0; at < 1_700; at++) channel.add(call("propose"));
    channel.end();
    expect(heard).toEqual([["closed", 1_700 - 3 * 512, 3 * 512]]);
    await turns();
    expect(requests.map((request) => request.kind === "propose" && request.count)).toEqual([512, 512, 512]);
  });

  it("does not send a call that was forgotten in the same turn, but sends those around it", async () => {
    const { channel, requests, reply, heard } = setUp();
    const calls = Array.from({ length: 3 }, () => call("propose"));
    for (const one of calls) channel.add(one);
    expect(calls.map((one) => one === calls[1] && channel.forget(one))).toEqual([false, false, false]);
    await turns();
    expect(requests).toMatchObject([{ kind: "propose", count: 2 }]);
    reply({ kind: "results", firstId: 1, count: 2, index: 1, term: 1, results: results("first", "third") });
    await turns();
    expect(heard).toEqual([
      ["settled", 1, "first", 1, 1],
      ["settled", 2, "third", 2, 1],
    ]);
  });

  it("tells how many calls were sent and unsent when the peer's thread ends, after the last replies", async () => {
    const { channel, heard, peer, reply } = setUp();
    for (let at = 0; at < 3; at++) channel.add(call("propose"));
    await turns();
    reply({ kind: "results", firstId: 1, count: 1, index: 1, term: 1, results: results("last") });
    peer.close();
    await turns();
    expect(heard).toEqual([
      ["settled", 1, "last", 1, 1],
      ["closed", 0, 2],
    ]);
  });

  it("still settles the other calls when a caller's callback throws", async () => {
    const { channel, heard, reply } = setUp();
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
    expect(heard).toEqual([["settled", 1, "a", 1, 1]]);
    expect(uncaught).toEqual([mistake]);
  });
});
