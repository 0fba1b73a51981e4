import { MessageChannel, type MessagePort } from "node:worker_threads";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { ClientNetwork } from "../../../src/actors/transport/client-network.ts";
import { FaultTable } from "../../../src/actors/transport/faults.ts";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { Call, type CallOptions, DEFAULT_OPTIONS, type Route } from "../../../src/cluster/client/call.ts";
import { AppEnd } from "../../../src/cluster/client/channel-ends.ts";
import { Client } from "../../../src/cluster/client/client.ts";
import { CALL_OVERHEAD_BYTES } from "../../../src/cluster/client/pending-calls.ts";
import { CLIENT_CLOCK, type Proposer } from "../../../src/cluster/client/proposer.ts";
import type { ChannelReply, ChannelRequest, Consistency } from "../../../src/cluster/client/protocol.ts";
import { decode, encodeResults, pack } from "../../../src/machine/codec/codec.ts";
import { SESSION_HEADER_BYTES } from "../../../src/machine/sessions.ts";
import { type ByteRange, forEachEntry, parseBatch, wholeOf } from "../../../src/raft/entry.ts";
import { performance } from "../../../src/timers.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";
import { bufferBytes } from "../../machine/fixtures/buffer-bytes.ts";

/** A fake peer: it records the proposer's requests, and answers as the test tells it to. */
class FakePeer {
  readonly requests: ChannelRequest[] = [];
  readonly #port: MessagePort;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on("message", (request: ChannelRequest) => this.requests.push(request));
  }

  reply(...replies: ChannelReply[]): void {
    this.#port.postMessage(replies);
  }

  leads(term: number, leader: string | undefined): void {
    this.reply({ kind: "leader", term, leader });
  }

  refuses(firstId: number, count = 1): void {
    const error = { code: "ERR_NOT_LEADER", message: "not I", outcome: "not-applied" } as const;
    this.reply({ kind: "refused", firstId, count, error });
  }

  applies(firstId: number, index: number, ...values: unknown[]): void {
    const results = encodeResults(
      values.map((value) =>
        value instanceof Error ? { result: undefined, threw: value } : { result: value, threw: undefined },
      ),
    );
    this.reply({ kind: "results", firstId, count: values.length, index, term: 1, results });
  }

  /** The commands that have arrived. @param skipped the bytes before each. */
  commands(skipped = 0): unknown[] {
    const commands: unknown[] = [];
    for (const request of this.requests) {
      if (request.kind !== "propose") continue;
      forEachEntry(parseBatch(request.packed), 0, (_index, _kind, data) =>
        commands.push(decode(data.subarray(skipped))),
      );
    }
    return commands;
  }

  answers(id: number, result: unknown): void {
    this.reply({ kind: "answers", firstId: id, index: 0, answers: encodeResults([{ result, threw: undefined }]) });
  }

  dies(): void {
    this.#port.close();
  }
}

const LONG: CallOptions = { ...DEFAULT_OPTIONS, timeoutMs: 60_000 };

function submitTo(proposer: Proposer, data: ByteRange, options: CallOptions): Promise<{ result: unknown }> {
  return new Promise((resolve, reject) => {
    const answered = options.kind === "propose" ? resolve : (result: unknown) => resolve({ result });
    proposer.submit(new Call(data, options, performance.now(), answered, reject));
  });
}

function setUp({ maxPendingBytes = 1_000_000, stallCause = undefined as RaftError | undefined } = {}) {
  const leaders: [string, number][] = [];
  const faults = new FaultTable(["p1", "p2", "p3"]);
  const network = new ClientNetwork(faults, () => 0.5);
  const options = { peers: [], maxPendingBytes, maxCommandBytes: 1_000, retryMs: 60_000 };
  const calls = new Client(options, {
    checkPeer: () => {},
    close: async () => {},
    onLeader: (peer, term) => leaders.push([peer, term]),
    onApplied: () => {},
    onTrace: () => {},
    stallCause: () => stallCause,
  });
  calls.injectFaults(network);
  const { proposer } = calls;
  onTestFinished(() => proposer.end(new RaftError("ERR_STOPPED", "the test is over")));
  const start = (id: string) => {
    const { port1, port2 } = new MessageChannel();
    proposer.addChannel(id, new AppEnd(port1));
    const peer = new FakePeer(port2);
    onTestFinished(() => peer.dies());
    return peer;
  };
  const submit = (kind: "propose" | Consistency, { to, via, client, ...options }: Partial<CallOptions & Route> = {}) =>
    submitTo(proposer, wholeOf(pack("x")), { ...LONG, kind, route: { to, via, client }, ...options });
  return { proposer, calls, leaders, start, submit, faults };
}

async function turns(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setTimeout(resolve, 1));
}

describe("a proposer", () => {
  it("moves an idempotent command to a new leader, and fails it when its peer dies", async () => {
    const { start, submit } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    const call = submit("propose", { isIdempotent: true });
    p1.leads(1, "p1");
    await vi.waitFor(() => expect(p1.commands()).toEqual(["x"]), 20_000);
    p2.leads(2, "p2");
    await vi.waitFor(() => expect(p2.commands()).toEqual(["x"]), 20_000);
    p2.dies();
    await expect(call).rejects.toMatchObject({ outcome: "unknown" });
  });

  it("keeps a query with the peer that is running it, until a fault would drop the answer", async () => {
    const { proposer, start, submit } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    const via = ["p1", "p2"];
    const call = submit("linearizable", { via });
    p1.leads(1, "p1");
    await vi.waitFor(() => expect(p1.requests).toHaveLength(1), 20_000);
    p2.reply({ kind: "leader", term: 2, leader: "p2", running: { p1: 1 } });
    await vi.waitFor(() => expect(proposer.leader).toBe("p2"), 20_000);
    await turns();
    expect(p2.requests).toEqual([]);
    via.shift();
    proposer.reroute();
    await vi.waitFor(() => expect(p2.requests).toHaveLength(1), 20_000);
    p2.answers(1, "answer");
    await expect(call).resolves.toEqual({ result: "answer" });
  });

  it("keeps a command until a leader is known, and sends it only to that peer", async () => {
    const { start, submit } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    const call = submit("propose");
    await turns();
    expect([p1.requests, p2.requests]).toEqual([[], []]);
    p1.leads(1, "p2");
    p2.leads(1, "p2");
    await turns();
    expect([p1.requests.length, p2.requests.length]).toEqual([0, 1]);
    p2.applies(1, 7, "done");
    expect(await call).toEqual({ index: 7, term: 1, result: "done" });
  });

  it("names the known trouble when a peer ends with a command", async () => {
    const { start, submit } = setUp({ stallCause: new RaftError("ERR_DIRECTORY_ABSENT", "the disk of p1 is absent") });
    const p1 = start("p1");
    p1.leads(1, "p1");
    const call = submit("propose");
    await vi.waitFor(() => expect(p1.requests).toHaveLength(1), 60_000);
    p1.dies();
    expect((await raftError(call)).message).toContain("p1 ended before it answered: the disk of p1 is absent");
  });

  it("sends a refused command to the next leader", async () => {
    const { start, submit, leaders } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    p1.leads(1, "p1");
    await turns();
    const call = submit("propose");
    await turns();
    p1.leads(2, undefined);
    p1.refuses(1);
    await turns();
    p2.leads(2, "p2");
    await turns();
    p2.applies(1, 3, "ok");
    expect((await call).result).toBe("ok");
    expect(leaders).toEqual([
      ["p1", 1],
      ["p2", 2],
    ]);
  });

  it("does not send a command to another leader if the peer that died may have appended it: the outcome is unknown", async () => {
    const { start, submit } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    p1.leads(1, "p1");
    await turns();
    const call = raftError(submit("propose"));
    await turns();
    p1.dies();
    p2.leads(2, "p2");
    expect(await call).toMatchObject({
      code: "ERR_UNKNOWN_OUTCOME",
      outcome: "unknown",
      cause: { code: "ERR_PEER_DOWN" },
    });
    await turns();
    expect(p2.requests).toEqual([]);
  });

  it("sends a query to the next leader when the peer that had it dies", async () => {
    const { start, submit } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    p1.leads(1, "p1");
    await turns();
    const call = submit("linearizable");
    await turns();
    p1.dies();
    p2.leads(2, "p2");
    await turns();
    p2.answers(1, 42);
    expect((await call).result).toBe(42);
  });

  it("sends a query that is unanswered to the next leader too, but no command, and no query for one certain peer", async () => {
    const { start, submit } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    // p1 follows p3, and answers nothing.
    p1.leads(1, "p3");
    await turns();
    const query = submit("linearizable");
    const forP1 = submit("linearizable", { to: "p1" });
    await turns();
    expect(p1.requests).toMatchObject([{ kind: "query", firstId: 1, count: 2 }]);
    expect(p2.requests).toEqual([]);
    p2.leads(2, "p2");
    await turns();
    expect(p2.requests.length).toBe(1);
    p2.answers(1, 42);
    expect((await query).result).toBe(42);
    // Late answers are ignored, and the bytes of the query are released only once.
    p1.answers(1, 41);
    p1.answers(2, 41);
    expect((await forP1).result).toBe(41);
    const command = submit("propose");
    await turns();
    start("p3").leads(3, "p3");
    await turns();
    p2.applies(2, 2, "done");
    expect((await command).result).toBe("done");
  });

  it("moves a query from a hung leader to a follower, if it may not go to the new leader", async () => {
    const { start, submit } = setUp();
    const [p1, p2, p3] = [start("p1"), start("p2"), start("p3")];
    p1.leads(1, "p1");
    await turns();
    const query = submit("linearizable", { via: ["p1", "p3"] });
    await turns();
    p2.leads(2, "p2");
    p3.leads(2, "p2");
    await vi.waitUntil(() => p3.requests.length > 0, 60_000);
    p3.answers(1, 42);
    expect((await query).result).toBe(42);
  });

  it("does not deliver a delayed query to a former leader", async () => {
    const { proposer, start, submit, faults } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    p1.leads(1, "p1");
    await proposer.waitForLeader(undefined);
    const after = vi.spyOn(CLIENT_CLOCK, "after").mockReturnValue(() => {});
    onTestFinished(() => after.mockRestore());
    faults.client("c", { delayMs: [7, 7] });
    const query = submit("linearizable", { client: "c" });
    faults.heal();
    p2.leads(2, "p2");
    await vi.waitUntil(() => p2.requests.length > 0, 60_000);
    after.mock.calls.find(([ms]) => ms === 7)?.[1]();
    p2.answers(1, 42);
    expect([(await query).result, p1.requests]).toEqual([42, []]);
  });

  it("sends a duplicated query twice, and counts it once", async () => {
    const { proposer, start, submit, faults } = setUp();
    const p1 = start("p1");
    p1.leads(1, "p1");
    await proposer.waitForLeader(undefined);
    faults.client("c", { duplicate: 1 });
    const query = submit("linearizable", { client: "c" });
    await vi.waitUntil(() => p1.requests.length > 0, 60_000);
    expect([p1.requests, proposer.pending.count]).toMatchObject([[{ kind: "query", count: 2 }], 1]);
    p1.answers(1, 42);
    p1.answers(2, 42);
    expect((await query).result).toBe(42);
    await expect.poll(() => proposer.pending.all(), { timeout: 60_000 }).toEqual([]);
  });

  it("cancels its timers when it ends, also those of delayed messages", async () => {
    const { proposer, start, submit, faults } = setUp();
    start("p1").leads(1, "p1");
    await proposer.waitForLeader(undefined);
    const cancel = vi.fn();
    const after = vi.spyOn(CLIENT_CLOCK, "after").mockReturnValue(cancel);
    onTestFinished(() => after.mockRestore());
    faults.client("c", { delayMs: [3_000, 3_000] });
    const call = raftError(submit("propose", { client: "c" }));
    proposer.end(new RaftError("ERR_STOPPED", "over"));
    await call;
    expect([after.mock.calls.length, cancel.mock.calls.length]).toEqual([2, 2]);
  });

  it("gives up a query after three peers died while they had it", async () => {
    const { start, submit } = setUp();
    const call = raftError(submit("linearizable"));
    for (let term = 1; term <= 3; term++) {
      const peer = start("p1");
      peer.leads(term, "p1");
      await turns();
      expect(peer.requests).toHaveLength(1);
      peer.dies();
      await turns();
    }
    expect(await call).toMatchObject({ code: "ERR_PEER_DOWN" });
    expect((await call).message).toContain("p1");
  });

  it("does not return to the leader of an earlier term when the leader of a later one dies", async () => {
    const { start, submit, leaders } = setUp();
    const [p1, p2] = [start("p1"), start("p2")];
    // p1 was paused, for example, and does not know yet that there is a new leader.
    p1.leads(1, "p1");
    p2.leads(2, "p2");
    await turns();
    p2.dies();
    await turns();
    const call = submit("propose");
    await turns();
    expect(p1.requests).toEqual([]);
    const again = start("p2");
    again.leads(3, "p2");
    await turns();
    again.applies(1, 1, "ok");
    await call;
    expect(leaders.at(-1)).toEqual(["p2", 3]);
    expect(leaders.filter(([peer]) => peer === "p1").length).toBeLessThanOrEqual(1);
  });

  it("settles calls at their timeout, each with the outcome that is certain by then", async () => {
    const { start, submit } = setUp();
    const unrouted = raftError(submit("propose", { timeoutMs: 5 }));
    expect(await unrouted).toMatchObject({ code: "ERR_NOT_LEADER", outcome: "not-applied" });
    start("p1").leads(1, "p1");
    await turns();
    const command = raftError(submit("propose", { timeoutMs: 20 }));
    const query = raftError(submit("linearizable", { timeoutMs: 20 }));
    expect(await command).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", cause: { code: "ERR_TIMEOUT" } });
    expect(await query).toMatchObject({ code: "ERR_TIMEOUT", outcome: "not-applied" });
  });

  it("reports an unknown outcome if the answer to a command is still on its way at the timeout", async () => {
    const { start, submit, faults } = setUp();
    const p1 = start("p1");
    p1.leads(1, "p1");
    await turns();
    const command = raftError(submit("propose", { client: "far away", timeoutMs: 100 }));
    await turns();
    faults.client("far away", { delayMs: [10_000, 10_000] });
    p1.applies(1, 7, "done");
    expect(await command).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown" });
  });

  it("returns an answer that arrived while the thread was blocked, even after the timeout", async () => {
    const { start, submit } = setUp();
    const p1 = start("p1");
    p1.leads(1, "p1");
    await turns();
    const call = submit("propose", { timeoutMs: 50 });
    await turns();
    p1.applies(1, 1, "in time");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
    expect((await call).result).toBe("in time");
  });

  it("accepts timeouts that are longer than a timer can wait", async () => {
    const { start, submit } = setUp();
    const warnings: unknown[] = [];
    const onWarning = (warning: unknown) => warnings.push(warning);
    process.on("warning", onWarning);
    const p1 = start("p1");
    const calls = [
      submit("propose", { timeoutMs: 2 ** 40 }),
      submit("propose", { timeoutMs: Number.POSITIVE_INFINITY }),
    ];
    await turns();
    p1.leads(1, "p1");
    await turns();
    p1.applies(1, 1, "a");
    p1.applies(2, 2, "b");
    expect((await Promise.all(calls)).map(({ result }) => result)).toEqual(["a", "b"]);
    process.off("warning", onWarning);
    expect(warnings).toEqual([]);
  });

  it.each([Number.NaN, -1, "5" as unknown as number])("rejects a timeout of %s", async (timeoutMs) => {
    const { submit } = setUp();
    const error = await raftError(submit("propose", { timeoutMs }));
    expect(error).toMatchObject({ code: "ERR_INVALID_OPTION", outcome: "not-applied" });
    expect(error.message).toContain("timeoutMs");
  });

  it("refuses calls beyond the limit of pending bytes, and accepts more once others are settled", async () => {
    const bytes = pack("x").byteLength;
    const { start, submit } = setUp({ maxPendingBytes: 2 * bytes + CALL_OVERHEAD_BYTES });
    const p1 = start("p1");
    p1.leads(1, "p1");
    await turns();
    const [first, second] = [submit("propose"), raftError(submit("propose"))];
    const refusal = await raftError(submit("propose"));
    expect(refusal).toMatchObject({ code: "ERR_OVERLOADED", outcome: "not-applied" });
    // An overloaded thread has no time to capture stacks.
    expect(refusal.stack).toBe(`RaftError: ${refusal.message}`);
    await turns();
    p1.applies(1, 1, "ok");
    await first;
    const controller = new AbortController();
    const third = raftError(submit("propose", { signal: controller.signal }));
    expect(await raftError(submit("propose"))).toMatchObject({ code: "ERR_OVERLOADED" });
    controller.abort();
    expect(await third).toMatchObject({ code: "ERR_ABORTED", outcome: "not-applied" });
    const fourth = submit("propose");
    await turns();
    p1.applies(3, 3, "ok");
    await fourth;
    p1.dies();
    await second;
  });

  it("limits the number of pending calls too, however small they are", async () => {
    const { proposer, submit } = setUp({ maxPendingBytes: 100 * CALL_OVERHEAD_BYTES });
    const ends = Array.from({ length: 300 }, () => raftError(submit("propose")));
    expect(proposer.pending.bytes).toBeGreaterThan(99 * CALL_OVERHEAD_BYTES);
    proposer.end(new RaftError("ERR_STOPPED", "over"));
    const codes = (await Promise.all(ends)).map(({ code }) => code);
    expect(codes.filter((code) => code === "ERR_STOPPED")).toHaveLength(100);
    expect(codes.filter((code) => code === "ERR_OVERLOADED")).toHaveLength(200);
    expect(proposer.pending.bytes).toBe(0);
  });

  it("frees the memory of calls that were aborted while there was no leader", async () => {
    const { proposer } = setUp({ maxPendingBytes: 2 << 20 });
    const before = bufferBytes();
    for (let at = 0; at < 200; at++) {
      const abort = new AbortController();
      const options = { ...DEFAULT_OPTIONS, timeoutMs: Number.POSITIVE_INFINITY };
      const call = raftError(
        submitTo(proposer, wholeOf(new Uint8Array(1 << 20)), { ...options, signal: abort.signal }),
      );
      abort.abort();
      expect((await call).code).toBe("ERR_ABORTED");
    }
    await turns();
    expect((bufferBytes() - before) / (1 << 20)).toBeLessThan(100);
  });

  it("settles all calls when it ends, and rejects later ones", async () => {
    const { proposer, start, submit } = setUp();
    const unrouted = raftError(submit("propose"));
    const leader = raftError(proposer.waitForLeader(undefined));
    proposer.end(new RaftError("ERR_STOPPED", "over"));
    expect(await unrouted).toMatchObject({ code: "ERR_STOPPED", outcome: "not-applied" });
    expect(await leader).toMatchObject({ code: "ERR_STOPPED" });
    expect(await raftError(submit("local"))).toMatchObject({ code: "ERR_STOPPED" });
    start("p1");
  });

  it("counts an unanswered query with the overhead it has in the peer's inbox, however short it is", async () => {
    const { proposer, start, submit } = setUp({ maxPendingBytes: 1_000 });
    const p1 = start("p1");
    p1.leads(1, "p1");
    await proposer.waitForLeader(undefined);
    let late = 0;
    while (late < 100) {
      const { code } = await raftError(submit("local", { timeoutMs: 5 }));
      if (code === "ERR_OVERLOADED") break;
      late++;
    }
    expect(late).toBe(4);
  });

  it("frees the bytes of a refused call before it is rejected", () => {
    const { proposer } = setUp({ maxPendingBytes: 5 });
    const ignore = () => {};
    const calls = [1, 2].map(() => new Call(wholeOf(pack("text")), LONG, performance.now(), ignore, ignore));
    for (const call of calls) proposer.submit(call);
    expect(calls.map(({ data }) => data.bytes.length)).toEqual([5, 0]);
  });

  it("still counts calls that timed out as pending until the peer has answered them", async () => {
    const { proposer, start, submit } = setUp({ maxPendingBytes: 5 });
    const p1 = start("p1");
    p1.leads(1, "p1");
    await proposer.waitForLeader(undefined);
    for (let times = 0; times < 2; times++) {
      const call = raftError(submit("propose", { timeoutMs: 20 }));
      expect((await call).code).toBe("ERR_UNKNOWN_OUTCOME");
    }
    expect(await raftError(submit("propose"))).toMatchObject({ code: "ERR_OVERLOADED", outcome: "not-applied" });
    p1.refuses(1);
    await turns();
    const taken = submit("propose");
    await turns();
    p1.applies(3, 7, "done");
    expect((await taken).result).toBe("done");
  });
});

describe("commands that are made one after the other", () => {
  /** A proposer whose leader is p1. */
  async function led(options?: Parameters<typeof setUp>[0]) {
    const { proposer, calls, start } = setUp(options);
    const [p1, p2] = [start("p1"), start("p2")];
    p1.leads(1, "p1");
    await proposer.waitForLeader(undefined);
    const propose = (...commands: string[]) => commands.map((command) => outcome(calls.propose(command)));
    return { proposer, p1, p2, calls, propose };
  }

  const outcome = (call: Promise<{ index: number; result: unknown }>) =>
    call.then(
      ({ index, result }) => `${result} at ${index}`,
      ({ code }) => code,
    );

  it("share a message, and each gets its own result, however the replies are cut", async () => {
    const { proposer, p1, propose } = await led();
    const calls = propose("a", "bb", "ccc", "dddd", "eeeee");
    await turns();
    expect(p1.requests).toHaveLength(1);
    expect(p1.commands()).toEqual(["a", "bb", "ccc", "dddd", "eeeee"]);
    p1.applies(1, 11, "A");
    p1.applies(2, 12, new Error("no"), "C");
    await calls[2];
    expect([proposer.pending.count, proposer.pending.bytes]).toEqual([2, 5 + 6 + 2 * CALL_OVERHEAD_BYTES]);
    p1.applies(4, 14, "D");
    p1.applies(5, 15, "E");
    expect(await Promise.all(calls)).toEqual(["A at 11", "ERR_MACHINE_THREW", "C at 13", "D at 14", "E at 15"]);
    expect([proposer.pending.count, proposer.pending.bytes]).toEqual([0, 0]);
    expect(proposer.pending.meter.counts("propose")).toMatchObject({ ok: 4, threw: 1 });
  });

  it("keep their order among commands with other options", async () => {
    const { p1, propose, calls } = await led();
    const all = [...propose("a", "b"), outcome(calls.propose("c", { timeoutMs: 9_000 })), ...propose("d", "e")];
    await turns();
    expect(p1.commands()).toEqual([..."abcde"]);
    p1.applies(1, 1, ..."ABCDE");
    expect(await Promise.all(all)).toEqual(["A at 1", "B at 2", "C at 3", "D at 4", "E at 5"]);
  });

  it("go to the next leader when they are refused", async () => {
    const { p1, p2, propose } = await led();
    const calls = propose("a", "b");
    await turns();
    p1.leads(2, undefined);
    p1.refuses(1, 2);
    p2.leads(2, "p2");
    await turns();
    expect(p2.commands()).toEqual(["a", "b"]);
    p2.applies(1, 3, "A", "B");
    expect(await Promise.all(calls)).toEqual(["A at 3", "B at 4"]);
  });

  it.each(["dies", "is stopped"])("have an unknown outcome without a result if the leader %s", async (what) => {
    const { proposer, p1, propose } = await led();
    const calls = propose("a", "b", "c");
    await turns();
    p1.applies(1, 3, "A");
    await calls[0];
    if (what === "dies") p1.dies();
    else proposer.end(new RaftError("ERR_STOPPED", "stopped"));
    expect(await Promise.all(calls)).toEqual(["A at 3", "ERR_UNKNOWN_OUTCOME", "ERR_UNKNOWN_OUTCOME"]);
    expect(proposer.pending.bytes).toBe(0);
  });

  it("are refused one by one beyond maxPendingBytes", async () => {
    const { p1, propose } = await led({ maxPendingBytes: 2 * CALL_OVERHEAD_BYTES });
    const calls = propose("a", "b", "c");
    await turns();
    p1.applies(1, 3, "A", "B");
    expect(await Promise.all(calls)).toEqual(["A at 3", "B at 4", "ERR_OVERLOADED"]);
  });

  it.each(["dies", "hangs"])(
    "of a session go to the next leader, without the answered ones, if theirs %s",
    async (what) => {
      const { p1, p2, calls } = await led();
      const session = calls.session({});
      const all = ["a", "bb", "ccc"].map((command) => outcome(session.propose(command)));
      await turns();
      p1.applies(1, 2, 2);
      await turns();
      expect(p1.requests.at(-1)).toMatchObject({ count: 3 });
      p1.applies(2, 3, "A");
      await all[0];
      if (what === "dies") p1.dies();
      p2.leads(2, "p2");
      await turns();
      expect(p2.commands(SESSION_HEADER_BYTES)).toEqual(["bb", "ccc"]);
      p2.applies(1, 7, "B", "C");
      expect(await Promise.all(all)).toEqual(["A at 3", "B at 7", "C at 8"]);
    },
  );
});
