import { describe, expect, it } from "vitest";
import { ClientNetwork } from "../../../src/actors/transport/client-network.ts";
import { FaultTable } from "../../../src/actors/transport/faults.ts";
import type { ErrorData } from "../../../src/base/errors/error-data.ts";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../src/base/random.ts";
import type { Proposed, WaitOptions } from "../../../src/cluster/client/call-options.ts";
import { Client } from "../../../src/cluster/client/client.ts";
import { DeadlineTimer } from "../../../src/cluster/client/deadline-timer.ts";
import type { ChannelReply } from "../../../src/cluster/client/protocol.ts";
import { Restarts } from "../../../src/cluster/client/restarts.ts";
import { decode, encodeResults } from "../../../src/machine/codec/codec.ts";
import { MAX_RESULTS, readSessionHeader, Sessions } from "../../../src/machine/sessions.ts";
import { forEachEntry, parseBatch, wholeOf } from "../../../src/raft/entry.ts";
import { EventQueue } from "../../../src/tools/testing/simulator/event-queue.ts";
import { virtualTime } from "../../../src/tools/testing/simulator/sim-app.ts";

const OVERLOADED: ErrorData = { code: "ERR_OVERLOADED", message: "the leader is busy", outcome: "not-applied" };
const LONG = { timeoutMs: 600_000 };

/** An attempt as the leader receives it. The registration of a session has the sequence number 0. */
interface Attempt {
  readonly sequence: number;
  readonly apply: (isReplyLost?: boolean) => void;
  readonly refuse: (error: ErrorData) => void;
}

/** A session in virtual time, and a leader with a real table of sessions. Its `handle` decides the fate of attempts. */
function setUp({ maxPendingBytes = 1 << 30, expireMs = 3_600_000, isHost = false, seed = 1 } = {}) {
  const queue = new EventQueue(seededRandom(1));
  const restarts = new Restarts();
  const faults = new FaultTable(["p1"]);
  const network = new ClientNetwork(faults, seededRandom(seed));
  const leader = {
    table: new Sessions(),
    index: 0,
    term: 0,
    applied: [] as unknown[],
    /** The sequence numbers of all attempts, and the times of all queries. */
    attempts: [] as number[],
    queries: [] as number[],
    messages: 0,
    wallOffset: 0,
    handle: (attempt: Attempt) => attempt.apply(),
  };
  const scheduler = { ...virtualTime(queue), wall: () => queue.now + leader.wallOffset };
  const onFirstAnswer = (index: number) => restarts.add(index);
  const client = new Client(
    { peers: [], maxPendingBytes, maxCommandBytes: 2 << 20, retryMs: 100, clock: scheduler },
    { onFirstAnswer, ...(isHost && { restarts }), checkPeer() {}, async close() {} },
  );
  client.injectFaults(network);
  const { proposer } = client;
  const session = client.session({ expireMs, client: "c" });

  const execute = (bytes: Uint8Array, start: number, end: number) => {
    return { result: leader.applied.push(decode(bytes.subarray(start, end))), threw: undefined };
  };
  /** Replaces the leader's thread. */
  function restart(): void {
    proposer.endChannel("p1");
    let reply = (_reply: ChannelReply) => {};
    const receive = (data: Uint8Array, firstId: number) => {
      const { sequence } = readSessionHeader(wholeOf(data));
      const apply = (isReplyLost = false) => {
        const at = { index: ++leader.index, time: scheduler.wall() };
        const results = encodeResults([leader.table.apply(wholeOf(data), at, execute)]);
        if (!isReplyLost) reply({ kind: "results", firstId, count: 1, index: at.index, term: 1, results });
      };
      leader.attempts.push(sequence);
      leader.handle({ sequence, apply, refuse: (error) => reply({ kind: "refused", firstId, count: 1, error }) });
    };
    let last = 0;
    proposer.addChannel("p1", {
      listen(onReply) {
        reply = onReply;
      },
      send(request) {
        if (request.kind === "query") leader.queries.push(queue.now);
        if (request.kind !== "propose") return;
        leader.messages++;
        let id = request.firstId;
        last = Math.max(last + 1e-6, queue.now + 1);
        queue.add(last, () =>
          forEachEntry(parseBatch(request.packed), 0, (_index, _kind, data) => receive(data, id++)),
        );
      },
      drain() {},
      close() {
        reply = () => {};
      },
    });
    reply({ kind: "leader", term: ++leader.term, leader: "p1" });
  }
  restart();

  const run = (ms: number) => {
    for (const until = queue.now + ms; queue.step(until););
  };
  const propose = (command: unknown, options: WaitOptions = {}) => {
    const call: { result?: unknown; error?: RaftError } = {};
    const resolve = ({ result }: Proposed) => Object.assign(call, { result });
    session.submit(command, options, resolve, (error) => Object.assign(call, { error }));
    return call;
  };
  /** Registers the session. From then on, `handle` gets all attempts. */
  const register = (handle: (attempt: Attempt) => void) => {
    propose("first");
    run(10);
    Object.assign(leader, { handle, applied: [], attempts: [], messages: 0 });
  };
  return { leader, faults, proposer, session, restart, run, propose, register };
}

const ending = ({ error }: { error?: RaftError }) => `${error?.code} ${error?.outcome}`;
const upTo = (count: number) => Array.from({ length: count }, (_, at) => at);

describe("a session's commands", () => {
  it("are applied in the order of their calls, with one attempt each", () => {
    const { leader, run, propose } = setUp();
    const calls = upTo(60_000).map((at) => propose(at, LONG));
    run(1_000);
    expect(calls.map(({ result }) => result)).toEqual(upTo(60_000).map((at) => at + 1));
    expect(leader.attempts).toEqual(upTo(60_001));
  });

  it("are not resent to a leader that is merely slow", () => {
    const { leader, run, propose, register } = setUp();
    const attempts: Attempt[] = [];
    register((attempt) => attempts.push(attempt));
    const call = propose("a", LONG);
    run(60_000);
    attempts[0]?.apply();
    expect([call, leader.attempts]).toEqual([{ result: 1 }, [2]]);
  });

  it("are resent together, in one message, after a refusal", () => {
    const { leader, run, propose, register } = setUp();
    register((attempt) => (leader.attempts.length === 1 ? attempt.refuse(OVERLOADED) : attempt.apply()));
    for (const at of upTo(500)) propose(at);
    run(50);
    expect([leader.applied, leader.messages]).toEqual([upTo(500), 2]);
  });

  it("back off while they are refused, and name the refusal at their deadline", () => {
    const { leader, run, propose, register } = setUp();
    register((attempt) => attempt.refuse(OVERLOADED));
    const call = propose("a", { timeoutMs: 1_000 });
    run(1_001);
    expect(leader.attempts.length).toBeLessThan(12);
    expect(call.error).toMatchObject({
      code: "ERR_TIMEOUT",
      outcome: "not-applied",
      cause: { code: "ERR_OVERLOADED" },
    });
    expect(call.error?.message).toBe("not delivered within 1000 ms: the leader is busy");
  });

  it("are not applied after they were reported as such, though their predecessor arrives", () => {
    const { leader, run, propose, register } = setUp();
    register((attempt) => (attempt.sequence === 2 ? attempt.refuse(OVERLOADED) : attempt.apply()));
    propose("lost", LONG);
    const second = propose("second", { timeoutMs: 30 });
    run(40);
    expect(second.error).toMatchObject({ code: "ERR_TIMEOUT", outcome: "not-applied" });
    leader.handle = (attempt) => attempt.apply();
    propose("third");
    run(1_000);
    expect(leader.applied).toEqual(["lost", "third"]);
  });

  it("count towards maxPendingBytes while they wait to be resent", () => {
    const { proposer, run, propose, register } = setUp({ maxPendingBytes: 10_000 });
    register((attempt) => attempt.refuse(OVERLOADED));
    const calls = upTo(50).map(() => {
      run(1);
      return propose("x".repeat(900), { timeoutMs: 200 });
    });
    run(300);
    expect(calls.filter(({ error }) => error?.code === "ERR_OVERLOADED")).toHaveLength(42);
    expect(proposer.pending.bytes).toBe(0);
  });

  it("are admitted when they are alone, even if their header exceeds maxPendingBytes", () => {
    const { run, propose } = setUp({ maxPendingBytes: 1_000 });
    const call = propose("x".repeat(990));
    run(10);
    expect(call).toEqual({ result: 1 });
  });

  it("fill a window of 8 MiB, which slides with each answer", () => {
    const { run, propose, register } = setUp();
    const attempts: Attempt[] = [];
    register((attempt) => attempts.push(attempt));
    const calls = upTo(12).map(() => propose("x".repeat(1 << 20)));
    for (const at of upTo(12)) {
      run(2);
      expect(attempts).toHaveLength(Math.min(12, 8 + at));
      attempts[at]?.apply();
    }
    expect(calls.map(({ result }) => result)).toEqual(upTo(12).map((at) => at + 1));
  });

  it("end in linear time at their deadlines or by a signal, while the session is not registered", () => {
    const { leader, run, propose } = setUp();
    leader.handle = () => {};
    const abort = new AbortController();
    const calls = upTo(150_000).map((at) => propose(at, at % 2 ? { timeoutMs: 500 } : { signal: abort.signal }));
    abort.abort();
    run(501);
    expect(calls.map(ending)).toEqual(calls.map((_, at) => `${at % 2 ? "ERR_TIMEOUT" : "ERR_ABORTED"} not-applied`));
  });

  it("leave no registration behind when they time out without a leader", () => {
    const { proposer, run, propose } = setUp();
    proposer.endChannel("p1");
    const call = propose("a", { timeoutMs: 50 });
    run(60);
    expect([ending(call), proposer.pending.all()]).toEqual(["ERR_TIMEOUT not-applied", []]);
  });

  it("wait for a leader for longer than one registration does", () => {
    const { proposer, restart, run, propose } = setUp();
    proposer.endChannel("p1");
    const call = propose("a", LONG);
    run(200_000);
    restart();
    run(10);
    expect(call).toEqual({ result: 1 });
  });

  it("continue after a whole window has timed out", () => {
    const { leader, restart, run, propose, register } = setUp();
    register(() => {});
    const outage = upTo(MAX_RESULTS).map((at) => propose(at, { timeoutMs: 50 }));
    run(60);
    expect(new Set(outage.map(ending))).toEqual(new Set(["ERR_UNKNOWN_OUTCOME unknown"]));
    leader.handle = (attempt) => attempt.apply();
    restart();
    propose("later");
    run(1_000);
    expect(leader.applied).toEqual(["later"]);
  });

  it("are all rejected when the proposer ends, each with its own outcome", () => {
    const { proposer, run, propose, register } = setUp();
    register(() => {});
    const calls = upTo(MAX_RESULTS + 50_000).map((at) => propose(at));
    run(2);
    proposer.end(new RaftError("ERR_STOPPED", "stopped"));
    const expected = (at: number) => (at < MAX_RESULTS ? "ERR_UNKNOWN_OUTCOME unknown" : "ERR_STOPPED not-applied");
    expect(calls.map(ending)).toEqual(calls.map((_, at) => expected(at)));
    expect(proposer.pending.all()).toEqual([]);
  });

  it.each(upTo(40))("have true outcomes and keep their order under random faults, seed %i", (seed) => {
    const { leader, faults, proposer, restart, run, propose } = setUp({ seed });
    const random = seededRandom(seed);
    faults.client("c", { drop: 0.1, delayMs: [0, seed % 3] });
    leader.handle = ({ apply, refuse }) => (random() < 0.05 ? refuse(OVERLOADED) : apply());
    const calls = upTo(300).map((at) => {
      if (random() < 0.3) run(random() * 30);
      if (random() < 0.01) restart();
      return propose(at, random() < 0.3 ? { timeoutMs: random() * 100 } : LONG);
    });
    run(LONG.timeoutMs - 10_000);
    expect(proposer.pending.all()).toEqual([]);
    expect(leader.applied).toEqual(upTo(300).filter((at) => leader.applied.includes(at)));
    for (const [at, { result, error }] of calls.entries()) {
      if (error === undefined) expect(leader.applied[(result as number) - 1]).toBe(at);
      else if (error.outcome !== "unknown") expect(leader.applied).not.toContain(at);
    }
  });
});

describe("a session that expires", () => {
  it("is used even if its registration took longer than it may be idle", () => {
    const { leader, run, propose } = setUp({ expireMs: 10 });
    const attempts: Attempt[] = [];
    leader.handle = (attempt) => (attempt.sequence === 0 ? void attempts.push(attempt) : attempt.apply());
    const call = propose("a");
    run(20);
    attempts[0]?.apply();
    run(20);
    expect([call, leader.attempts]).toEqual([{ result: 1 }, [0, 1]]);
  });

  it("rejects its commands, each with its own outcome, and later ones go to the next session", () => {
    const { leader, restart, run, propose, register } = setUp();
    register((attempt) => attempt.apply(true));
    const applied = propose("applied");
    run(2);
    Object.assign(leader, { table: new Sessions(), handle: (attempt: Attempt) => attempt.apply() });
    restart();
    const refused = propose("refused");
    run(2);
    const later = propose("later");
    run(1_000);
    expect([applied, refused].map(ending)).toEqual(["ERR_SESSION_EXPIRED unknown", "ERR_SESSION_EXPIRED not-applied"]);
    expect(later).toEqual({ result: 2 });
  });

  it("is replaced when the wall clock says so, even after an aborted command", () => {
    const { leader, run, propose, register } = setUp({ expireMs: 60_000 });
    register(() => {});
    const abort = new AbortController();
    const aborted = propose("a", { signal: abort.signal });
    run(2);
    abort.abort();
    // The computer was suspended, so the monotonic clock has hardly moved.
    Object.assign(leader, { wallOffset: 60_001, handle: (attempt: Attempt) => attempt.apply() });
    const later = propose("b");
    run(10);
    expect([ending(aborted), later]).toEqual(["ERR_UNKNOWN_OUTCOME unknown", { result: 1 }]);
  });

  it.each(["the session", "an answered command"])("continues on a host after etcd has lost %s", (lost) => {
    const { leader, restart, run, propose, register } = setUp({ isHost: true });
    register((attempt) => attempt.apply());
    const backup = lost === "the session" ? [] : [...leader.table.freeze().records];
    propose("answered");
    run(2);
    leader.handle = () => {};
    const inFlight = propose("in flight");
    run(2);
    Object.assign(leader, { table: Sessions.restore(backup), handle: (attempt: Attempt) => attempt.apply() });
    restart();
    for (const command of ["a", "b"]) propose(command);
    run(1_000);
    expect([ending(inFlight), leader.applied]).toEqual(["ERR_SESSION_EXPIRED unknown", ["answered", "a", "b"]]);
  });
});

it("resends a session's query that a fault has dropped, and reports its whole timeout", () => {
  const { leader, faults, session, run } = setUp();
  const errors: string[] = [];
  faults.client("c", { drop: 1 });
  session.submitQuery(
    "q",
    { timeoutMs: 3_000 },
    () => {},
    ({ message }) => errors.push(message),
  );
  run(250);
  faults.heal();
  run(4_000);
  expect(leader.queries).toEqual([300]);
  expect(errors).toEqual(["no answer from p1 within 3000 ms"]);
});

it("a slow run of the timer delays the next by at most 100 ms", () => {
  let now = 0;
  const timers: { ms: number; task: () => void }[] = [];
  const after = (ms: number, task: () => void) => {
    timers.push({ ms, task });
    return () => {};
  };
  const timer = new DeadlineTimer(
    { ...virtualTime(new EventQueue(() => 0)), now: () => now, after },
    () => (now += 200),
  );
  timer.set(10);
  timers[0]?.task();
  expect(timers.map(({ ms }) => ms)).toEqual([10, 100]);
});
