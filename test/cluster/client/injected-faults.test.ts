import { describe, expect, it } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { Client } from "../../../src/cluster/client/client.ts";
import type { ClientFaults } from "../../../src/cluster/client/injected-faults.ts";
import type { ChannelReply } from "../../../src/cluster/client/protocol.ts";
import { decode, encodeResults } from "../../../src/machine/codec/codec.ts";
import { SESSION_HEADER_BYTES } from "../../../src/machine/sessions.ts";
import { forEachEntry, parseBatch } from "../../../src/raft/entry.ts";
import { nextIteration } from "../../../src/timers.ts";

const RETRY_MS = 100;
const LOST = undefined;

/** A client with a registered session on a manual clock, a fake leader, and faults that follow a script. */
async function setUp() {
  const timers = new Set<{ readonly at: number; readonly task: () => void }>();
  let now = 0;
  const after = (ms: number, task: () => void) => {
    const timer = { at: now + ms, task };
    timers.add(timer);
    return () => void timers.delete(timer);
  };
  const clock = { now: () => now, wall: () => now, after, immediate: queueMicrotask, microtask: queueMicrotask };
  const options = { peers: [], maxPendingBytes: 1 << 20, maxCommandBytes: 1 << 10, retryMs: RETRY_MS, clock };
  const client = new Client(options, { checkPeer() {}, async close() {} });
  const leader = connectLeader(client);
  const session = client.session({ client: "c" });
  const advance = async (ms: number) => {
    await nextIteration();
    now += ms;
    for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.task();
    await nextIteration();
  };
  const first = session.propose("first");
  for (const id of [1, 2]) {
    await advance(0);
    leader.applies(id);
  }
  await first;
  leader.commands.length = 0;

  const script = { delays: [] as (number | undefined)[], copies: [] as number[], isBlocked: false };
  const network: ClientFaults = {
    isBlocked: () => script.isBlocked,
    delay: () => (script.delays.length > 0 ? script.delays.shift() : 0),
    delayOfCopy: () => script.copies.shift(),
  };
  const inject = (faults: Partial<typeof script>) => {
    Object.assign(script, faults);
    client.injectFaults(network);
  };
  const results: string[] = [];
  const propose = (command: string) =>
    void session.propose(command).then(
      () => results.push(command),
      ({ code }: RaftError) => results.push(code),
    );
  return { client, leader, timers, results, advance, inject, propose };
}

/** The attempts have consecutive ids. The first registers the session, so the first of a test has the id 3. */
function connectLeader(client: Client) {
  const commands: unknown[] = [];
  let reply = (_reply: ChannelReply) => {};
  client.proposer.addChannel("p1", {
    listen(onReply) {
      reply = onReply;
    },
    send(request) {
      if (request.kind !== "propose" || request.firstId === 1) return;
      forEachEntry(parseBatch(request.packed), 0, (_index, _kind, data) =>
        commands.push(decode(data.subarray(SESSION_HEADER_BYTES))),
      );
    },
    drain() {},
    close() {},
  });
  reply({ kind: "leader", term: 1, leader: "p1" });
  const results = encodeResults([{ result: 1, threw: undefined }]);
  const error = { code: "ERR_NOT_LEADER", message: "not I", outcome: "not-applied" } as const;
  return {
    commands,
    applies: (id: number) => reply({ kind: "results", firstId: id, count: 1, index: id, term: 1, results }),
    refuses: (id: number) => reply({ kind: "refused", firstId: id, count: 1, error }),
  };
}

describe("injected faults", () => {
  it("do not exist until one is set, and then concern the calls that are outstanding", async () => {
    const { client, leader, results, advance, inject, propose } = await setUp();
    propose("a");
    await advance(0);
    expect(client.proposer.faults).toBeUndefined();
    inject({ delays: [10] });
    leader.applies(3);
    await advance(9);
    expect(results).toEqual([]);
    await advance(1);
    expect(results).toEqual(["a"]);
  });

  it("keep a session's commands in order, also after the faults have changed", async () => {
    const { leader, advance, inject, propose } = await setUp();
    inject({ delays: [20, 10] });
    propose("a");
    propose("b");
    inject({ delays: [] });
    propose("c");
    await advance(19);
    expect(leader.commands).toEqual([]);
    await advance(1);
    expect(leader.commands).toEqual(["a", "b", "c"]);
  });

  it("drop a request, which is resent after retryMs", async () => {
    const { leader, advance, inject, propose } = await setUp();
    inject({ delays: [LOST] });
    propose("a");
    await advance(RETRY_MS - 1);
    expect(leader.commands).toEqual([]);
    await advance(1);
    expect(leader.commands).toEqual(["a"]);
  });

  it.for(["applies", "refuses"] as const)("drop the reply of a leader that %s, and a resend follows", async (reply) => {
    const { leader, results, advance, inject, propose } = await setUp();
    inject({ delays: [0, LOST] });
    propose("a");
    await advance(0);
    leader[reply](3);
    await advance(RETRY_MS - 1);
    expect(leader.commands).toEqual(["a"]);
    await advance(1);
    expect(leader.commands).toEqual(["a", "a"]);
    expect(results).toEqual([]);
  });

  it("delay a refusal, and with it the resend", async () => {
    const { leader, advance, inject, propose } = await setUp();
    inject({ delays: [0, 10] });
    propose("a");
    await advance(0);
    leader.refuses(3);
    await advance(9);
    expect(leader.commands).toEqual(["a"]);
    await advance(1);
    expect(leader.commands).toEqual(["a", "a"]);
  });

  it.for([false, true])("deliver a copy after its call is done, unless the link is blocked: %s", async (isBlocked) => {
    const { leader, results, advance, inject, propose } = await setUp();
    inject({ copies: [10] });
    propose("a");
    await advance(0);
    leader.applies(3);
    inject({ isBlocked });
    await advance(10);
    expect(results).toEqual(["a"]);
    expect(leader.commands).toEqual(isBlocked ? ["a"] : ["a", "a"]);
  });

  it("leave no timer after the stop, even if a refusal still arrives", async () => {
    const { client, leader, timers, advance, inject, propose } = await setUp();
    inject({ delays: [0, 10, 10] });
    propose("a");
    propose("b");
    await advance(0);
    client.proposer.end(new RaftError("ERR_STOPPED", "stopped"), true);
    leader.refuses(3);
    expect(timers.size).toBe(0);
  });
});
