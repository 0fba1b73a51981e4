import { expect, it, onTestFinished, vi } from "vitest";
import type { Proposer } from "../../src/actors/client/proposer.ts";
import { Session } from "../../src/actors/client/session.ts";
import type { SessionHost } from "../../src/actors/client/session-options.ts";
import type { CallResult, WaitingCall } from "../../src/actors/client/waiting-call.ts";
import { RaftError } from "../../src/base/errors.ts";
import { MAX_RESULTS, readSessionHeader } from "../../src/machine/sessions.ts";
import { raftError } from "./fixtures/cluster.ts";

// Makes flotilla use the global Date and setImmediate, so that tests can fake the one and count calls of the other.
vi.mock("../../src/timers.ts", async (original) => ({
  ...(await original<typeof import("../../src/timers.ts")>()),
  wallNow: () => Date.now(),
  setImmediate: (task: () => void) => setImmediate(task),
}));

const HOST = {
  maxCommandBytes: 1_000,
  retryMs: 1_000,
  defaultTimeoutMs: 5_000,
  query: () => Promise.reject(new Error("nobody asks")),
};

/** A proposer whose calls have the results of `submit`. */
function proposerOf({ overloaded, submit }: Pick<Proposer, "submit" | "overloaded">): SessionHost["proposer"] {
  return {
    overloaded,
    join: () => false,
    begin: (call) =>
      void submit(call.data, call.options).then(
        (result) => call.resolve(result, 0),
        (error) => call.reject(error, 0),
      ),
  };
}

it("reports a command that kept arriving before its predecessor as not delivered in time, instead of naming the gap", async () => {
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: () => undefined,
      submit(data, { timeoutMs }): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return Promise.resolve({ index: 7, term: 1, result: 7 });
        // The first command never arrives, so the second is refused until its timeout.
        if (sequence === 1) return new Promise(() => {});
        const gap = new RaftError("ERR_SESSION_GAP", "command 2 of session 7 came after command 0");
        return new Promise((_, reject) => setTimeout(reject, timeoutMs + 5, gap));
      },
    }),
  };
  const session = new Session(host, {});
  session.propose("first", { timeoutMs: 60_000 }).catch(() => {});
  const error = await raftError(session.propose("second", { timeoutMs: 30 }));
  expect(error).toMatchObject({ code: "ERR_TIMEOUT", outcome: "not-applied", cause: { code: "ERR_SESSION_GAP" } });
  expect(error.message).toBe("not delivered within 30 ms: command 2 of session 7 came after command 0");
});

it("uses a session even if opening it took longer than it may be idle, instead of opening another", async () => {
  let opened = 0;
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: () => undefined,
      async submit(data): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session !== 0) return { index: 8, term: 1, result: sequence };
        opened++;
        await new Promise((resolve) => setTimeout(resolve, 20));
        return { index: 7, term: 1, result: 7 };
      },
    }),
  };
  const session = new Session(host, { expireMs: 10 });
  expect(await session.propose("first")).toMatchObject({ result: 1 });
  expect(opened).toBe(1);
});

it("accepts the answer to an earlier attempt after the command was sent again", async () => {
  const sent: number[] = [];
  let answerFirst = (_result: CallResult) => {};
  const host: SessionHost = {
    ...HOST,
    retryMs: 10,
    proposer: proposerOf({
      overloaded: () => undefined,
      submit(data, { timeoutMs }): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return Promise.resolve({ index: 7, term: 1, result: 7 });
        sent.push(sequence);
        // The cluster is slow: it answers the first attempt when the third is made, and never answers the others.
        if (sent.length === 3) answerFirst({ index: 8, term: 1, result: "late" });
        return new Promise((resolve, reject) => {
          if (sent.length === 1) answerFirst = resolve;
          setTimeout(
            reject,
            timeoutMs,
            new RaftError("ERR_UNKNOWN_OUTCOME", "no answer", { outcome: "unknown" }),
          ).unref();
        });
      },
    }),
  };
  expect(await new Session(host, {}).propose("first")).toMatchObject({ result: "late" });
  expect(sent).toEqual([1, 1, 1]);
});

it("settles all pending commands of an expired session, each with its own outcome", async () => {
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: () => undefined,
      async submit(data): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return { index: 7, term: 1, result: 7 };
        if (sequence === 1) throw new RaftError("ERR_SESSION_EXPIRED", "session 7 has expired");
        // The answer to the second is lost.
        await new Promise((resolve) => setTimeout(resolve, 5));
        throw new RaftError("ERR_UNKNOWN_OUTCOME", "no answer", { outcome: "unknown" });
      },
    }),
  };
  const session = new Session(host, {});
  const errors = await Promise.all([raftError(session.propose("first")), raftError(session.propose("second"))]);
  expect(errors.map(({ code, outcome }) => `${code} ${outcome}`)).toEqual([
    "ERR_SESSION_EXPIRED not-applied",
    "ERR_SESSION_EXPIRED unknown",
  ]);
});

it("opens a new session when the system clock says that the old one expired, even after an aborted command", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  let opened = 0;
  const abort = new AbortController();
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: () => undefined,
      async submit(data): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return { index: 7, term: 1, result: ++opened };
        if (session === 2) return { index: 8, term: 1, result: sequence };
        abort.abort();
        throw new RaftError("ERR_UNKNOWN_OUTCOME", "no answer", { outcome: "unknown" });
      },
    }),
  };
  const session = new Session(host, { expireMs: 60_000 });
  expect(await raftError(session.propose("first", { signal: abort.signal }))).toMatchObject({ outcome: "unknown" });
  // The computer was asleep, so the monotonic clock has hardly moved.
  vi.setSystemTime(Date.now() + 60_001);
  expect(await session.propose("second")).toMatchObject({ result: 1 });
});

it("counts commands that wait to be sent again towards the limit of pending bytes", async () => {
  const limit = 10_000;
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: (bytes) => (bytes > limit ? new RaftError("ERR_OVERLOADED", `${bytes}`) : undefined),
      async submit(data): Promise<CallResult> {
        if (readSessionHeader(data).session === 0) return { index: 7, term: 1, result: 7 };
        throw new RaftError("ERR_OVERLOADED", "the leader has enough to do");
      },
    }),
  };
  const session = new Session(host, {});
  const ends: Promise<RaftError>[] = [];
  for (let turn = 0; turn < 10; turn++) {
    for (let at = 0; at < 5; at++) ends.push(raftError(session.propose("x".repeat(900), { timeoutMs: 200 })));
    await new Promise((resolve) => setImmediate(resolve));
  }
  const causes = (await Promise.all(ends)).map(({ message }) => message);
  expect(causes.filter((message) => Number(message) > limit)).toHaveLength(39);
  // All pending commands are settled, so there is room for others.
  expect((await raftError(session.propose("x".repeat(900), { timeoutMs: 1 }))).message).not.toMatch(/^\d+$/);
});

it("sends all commands that were refused together again in one pass", async () => {
  let refused = 0;
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: () => undefined,
      async submit(data): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return { index: 7, term: 1, result: 7 };
        if (refused++ >= 500) return { index: 8, term: 1, result: sequence };
        throw new RaftError("ERR_NOT_LEADER", "p1 does not lead");
      },
    }),
  };
  const turns = vi.spyOn(globalThis, "setImmediate");
  onTestFinished(() => turns.mockRestore());
  const session = new Session(host, {});
  const results = await Promise.all(Array.from({ length: 500 }, () => session.propose("x")));
  expect(results.map(({ result }) => result)).toEqual(results.map((_, at) => at + 1));
  expect(turns.mock.calls.length).toBeLessThan(5);
});

it("sends at most 8 MiB of unanswered commands, and more with each answer", async () => {
  const sent: (() => void)[] = [];
  const host: SessionHost = {
    ...HOST,
    maxCommandBytes: 2 << 20,
    proposer: proposerOf({
      overloaded: () => undefined,
      async submit(data): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return { index: 7, term: 1, result: 7 };
        await new Promise<void>((resolve) => sent.push(resolve));
        return { index: 8, term: 1, result: sequence };
      },
    }),
  };
  const session = new Session(host, {});
  const calls = Array.from({ length: 12 }, () => session.propose("x".repeat(1 << 20)));
  await vi.waitUntil(() => sent.length > 0);
  expect(sent).toHaveLength(8);
  for (let at = 0; at < 12; at++) {
    await vi.waitUntil(() => sent.length > at);
    sent[at]?.();
  }
  expect((await Promise.all(calls)).map(({ result }) => result)).toEqual(calls.map((_, at) => at + 1));
});

it("gives up 150,000 waiting commands quickly, at their timeouts or because of a signal", async () => {
  const host: SessionHost = {
    ...HOST,
    // The session never finishes opening.
    proposer: proposerOf({ overloaded: () => undefined, submit: () => new Promise(() => {}) }),
  };
  const session = new Session(host, {});
  const given = new AbortController();
  const codes = new Map<string, number>();
  const count = (error: RaftError) => codes.set(error.code, (codes.get(error.code) ?? 0) + 1);
  const calls = Array.from({ length: 150_000 }, (_, number) =>
    session.propose(number, number % 2 ? { timeoutMs: 500 } : { signal: given.signal }).catch(count),
  );
  // This would take minutes if each command searched through all others.
  given.abort();
  await Promise.all(calls);
  expect(codes).toEqual(
    new Map([
      ["ERR_ABORTED", 75_000],
      ["ERR_TIMEOUT", 75_000],
    ]),
  );
});

it("sends 60,000 commands in the order of their calls, each once", async () => {
  const sent: number[] = [];
  const host: SessionHost = {
    ...HOST,
    proposer: proposerOf({
      overloaded: () => undefined,
      async submit(data): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return { index: 7, term: 1, result: 7 };
        sent.push(sequence);
        return { index: 7 + sequence, term: 1, result: sequence };
      },
    }),
  };
  const session = new Session(host, {});
  const results = await Promise.all(
    Array.from({ length: 60_000 }, (_, number) => session.propose<number>(number, { timeoutMs: 60_000 })),
  );
  const inOrder = Array.from({ length: 60_000 }, (_, number) => number + 1);
  expect(results.map(({ result }) => result)).toEqual(inOrder);
  expect(sent).toEqual(inOrder);
});

it("continues after as many commands as may be unanswered have all timed out", async () => {
  let isUp = false;
  const host: SessionHost = {
    ...HOST,
    retryMs: 10,
    proposer: proposerOf({
      overloaded: () => undefined,
      submit(data, { timeoutMs }): Promise<CallResult> {
        const { session, sequence } = readSessionHeader(data);
        if (session === 0) return Promise.resolve({ index: 7, term: 1, result: 7 });
        if (isUp) return Promise.resolve({ index: 7 + sequence, term: 1, result: sequence });
        const error = new RaftError("ERR_UNKNOWN_OUTCOME", "no answer", { outcome: "unknown" });
        return new Promise((_, reject) => setTimeout(reject, timeoutMs, error));
      },
    }),
  };
  const session = new Session(host, {});
  const outage = Array.from({ length: MAX_RESULTS }, (_, number) =>
    raftError(session.propose(number, { timeoutMs: 50 })),
  );
  const outcomes = new Set((await Promise.all(outage)).map(({ outcome }) => outcome));
  expect([...outcomes]).toEqual(["unknown"]);
  isUp = true;
  const later = session.propose("later", { timeoutMs: 20_000 });
  expect(await later).toMatchObject({ result: MAX_RESULTS + 1 });
});

it("sends a command in the next session if it was proposed while the news came that this one has expired", async () => {
  const under: WaitingCall[] = [];
  let opened = 0;
  const begin = (call: WaitingCall) => {
    const { session } = readSessionHeader(call.data);
    if (session === 0) call.resolve({ index: ++opened, term: 1, result: opened }, 0);
    else under.push(call);
  };
  const session = new Session({ ...HOST, proposer: { overloaded: () => undefined, join: () => false, begin } }, {});
  const early = [raftError(session.propose("first")), raftError(session.propose("second"))];
  await vi.waitUntil(() => under.length === 2);
  for (const call of under) call.reject(new RaftError("ERR_SESSION_EXPIRED", "session 1 has expired"), 0);
  // These have their place in the session before it hears of that.
  const later = [session.propose("third"), session.propose("fourth")];
  expect((await Promise.all(early)).map(({ code }) => code)).toEqual(["ERR_SESSION_EXPIRED", "ERR_SESSION_EXPIRED"]);
  await vi.waitUntil(() => under.length === 4);
  expect(under.slice(2).map(({ data }) => readSessionHeader(data))).toMatchObject([
    { session: 2, sequence: 1 },
    { session: 2, sequence: 2 },
  ]);
  under.forEach((call, at) => void call.resolve({ index: 10 + at, term: 1, result: at }, 0));
  expect((await Promise.all(later)).map(({ result }) => result)).toEqual([2, 3]);
});
