import { getEventListeners } from "node:events";
import { inspect } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { nextIteration } from "../../../src/timers.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { oneReplica } from "./fixtures/one-replica.ts";
import Registers from "./fixtures/registers.ts";

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 86_400_000;

async function start() {
  const warnings: string[] = [];
  const warn = (...values: unknown[]) => warnings.push(...values.filter((value) => typeof value === "string"));
  const cluster = await simulateCluster({ machine: Registers, logger: { debug() {}, info() {}, warn, error() {} } });
  onTestFinished(() => cluster.stop());
  const set = (values: Record<string, unknown>) => cluster.propose({ set: values });
  await set({});
  return { cluster, clock: cluster.clock, warnings, set, rung: () => cluster.query<number[]>("rung") };
}

const gaps = (times: readonly number[]) => times.slice(1).map((time, at) => time - (times[at] as number));
/** Matches a time that follows another by no more than the latencies. */
const soonAfter = (time: number) => expect.toSatisfy((found: number) => found >= time && found < time + 45);

describe("an alarm of a cluster", () => {
  it("rings once at each time, however far away, also at the very end of an advance", async () => {
    const { cluster, clock, warnings, set, rung } = await start();
    await cluster.alarm("next", "ring");
    const deadlines = [500, 60_000, YEAR_MS, 30 * YEAR_MS].map((ms) => clock.now() + ms);
    await set({ deadlines });
    await clock.advance((deadlines[3] as number) - clock.now());
    expect(await rung()).toEqual(deadlines.map(soonAfter));
    expect(warnings).toEqual([]);
  });

  it("follows a time that moves or is withdrawn, and ends with its signal", async () => {
    const { cluster, clock, set, rung } = await start();
    const ending = new AbortController();
    await cluster.alarm("at", { set: { at: null, rung: [1] } }, { signal: ending.signal });
    for (const at of [clock.now() + 2_000, null, Number.POSITIVE_INFINITY, clock.now() + YEAR_MS]) {
      await set({ at });
      await clock.advance(1_500);
    }
    expect(await rung()).toEqual([]);
    await set({ at: new Date(clock.now() + 1_000) });
    await clock.advance(1_000);
    expect(await rung()).toEqual([1]);
    await set({ at: clock.now() + 1_000, rung: [] });
    ending.abort();
    await clock.advance(2_000);
    expect([await rung(), getEventListeners(ending.signal, "abort")]).toEqual([[], []]);
  });

  it("rings again at once while the answer becomes a later time in the past", async () => {
    const { cluster, clock, set, rung } = await start();
    await set({ deadlines: [1, 2, 3, 4, 5] });
    await cluster.alarm("next", "ring");
    await clock.advance(1_000);
    expect(gaps(await rung())).toEqual([0, 0, 0, 0].map(soonAfter));
  });

  it.each([
    ["ignore", [/still in the past after 8 proposals/]],
    ["throw", [/the command has failed, and is retried: .*no bell/, /still in the past/]],
  ] as const)("backs off if its command is %s, until the answer moves", async (command, expected) => {
    const { cluster, clock, warnings, set, rung } = await start();
    await set({ deadlines: [1] });
    await cluster.alarm("next", command);
    await clock.advance(18_000);
    expect(gaps(await rung())).toEqual([50, 100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000].map(soonAfter));
    expect(warnings).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
    // Another time in the past does not end the backoff of a command that throws.
    if (command === "throw") await set({ deadlines: [] }).then(() => clock.advance(300));
    await set({ deadlines: [2], rung: [] });
    await clock.advance(300);
    expect(gaps(await rung())).toEqual([50, 100].map(soonAfter));
  });

  it.each([
    ["before", 500],
    ["before", 600_000],
    ["after", 500],
    ["after", 600_000],
  ])("follows the log's time if the clock is set back %s a deadline in %i ms is written", async (when, ms) => {
    const { cluster, clock, warnings, set, rung } = await start();
    await cluster.alarm("next", "ring");
    const due = clock.now() + ms;
    if (when === "before") await cluster.faults.clock({ offsetMs: -HOUR_MS });
    await set({ deadlines: [due] });
    await clock.advance(100);
    if (when === "after") await cluster.faults.clock({ offsetMs: -HOUR_MS });
    await clock.advance(2 * ms);
    expect([await rung(), warnings]).toEqual([[soonAfter(due)], []]);
  });

  it("follows the log's time if it starts after a restart and an idle span", async () => {
    const { cluster, clock, set, rung } = await start();
    const due = clock.now() + 60_000;
    await set({ deadlines: [due] });
    for (const peer of cluster.peers) await peer.crash();
    await cluster.faults.clock({ offsetMs: -HOUR_MS });
    for (const peer of cluster.peers) await peer.start();
    await cluster.query("next");
    await clock.advance(50_000);
    await cluster.alarm("next", "ring");
    await clock.advance(25_000);
    expect(await rung()).toEqual([soonAfter(due)]);
  });

  it("sends its command to a new leader at once", async () => {
    const { cluster, clock, warnings, set } = await start();
    await cluster.alarm("next", "ring");
    const leader = await cluster.checkOneLeader();
    await set({ deadlines: [clock.now() + 500] });
    await clock.advance(470);
    await cluster.faults.isolate(leader.id);
    await clock.advance(3_000);
    expect([await cluster.query("next"), warnings]).toEqual([undefined, []]);
  });

  it("backs off through a long advance", async () => {
    const { cluster, clock, set } = await start();
    await set({ deadlines: Array(20).fill(1) });
    await cluster.alarm("next", "ring");
    await clock.advance(YEAR_MS);
    expect(await cluster.query("deadlines")).toEqual([]);
  });

  it("works off a backlog with one deadline at once, if hasMore says so", async () => {
    const { cluster, clock, warnings, set, rung } = await start();
    await set({ deadlines: Array(20).fill(1) });
    await cluster.alarm("next", "ring", { hasMore: () => true });
    await clock.advance(2_000);
    expect([gaps(await rung()), warnings]).toEqual([Array(19).fill(0).map(soonAfter), []]);
  });

  it("refuses a hasMore that is no function, and logs one that throws", async () => {
    const { cluster, clock, warnings, set } = await start();
    await expect(cluster.alarm("next", "ring", { hasMore: true } as never)).rejects.toThrow("hasMore: expected a func");
    await set({ deadlines: [1, 1] });
    await cluster.alarm("next", "ring", { hasMore: (result) => (result as unknown as string[]).length > 0 });
    await clock.advance(1_000);
    expect([await cluster.query("next"), warnings]).toEqual([undefined, [expect.stringContaining("option hasMore")]]);
  });

  it("backs off after a command that throws, although each answer is later", async () => {
    const { cluster, clock, warnings, set, rung } = await start();
    await set({ at: "now" });
    await cluster.alarm("at", "throw");
    for (const end = clock.now() + 2_000; clock.now() < end; await clock.advance(20)) await set({});
    expect(gaps(await rung())).toEqual([50, 100, 200, 400, 800].map(soonAfter));
    expect(warnings).toHaveLength(1);
  });

  it("warns once if a test awaits a watch in place of the clock", async () => {
    const { cluster, clock, warnings, set } = await start();
    await set({ deadlines: [clock.now() + 60_000] });
    await cluster.alarm("next", "ring");
    const answers = cluster.watch("next");
    await answers.next();
    const [next, now] = [answers.next(), clock.now()];
    await expect.poll(() => warnings, { timeout: 60_000 }).toEqual([expect.stringContaining("clock.advance")]);
    expect(clock.now()).toBeLessThan(now + 1_000);
    await clock.advance(60_000);
    expect(await next).toEqual({ done: false, value: undefined });
  });

  it.each(["soon", Number.NaN, "invalid date", 1n, false, [1]].map((at) => [at]))(
    "rejects a first answer of %o",
    async (at) => {
      const { cluster, set } = await start();
      await set({ at });
      await expect(cluster.alarm("at", "ring")).rejects.toThrow("alarm 'at': expected the query to answer with");
    },
  );

  it("rejects if the first query throws, or the command cannot be encoded", async () => {
    const { cluster, set } = await start();
    await set({ at: "throw" });
    await expect(cluster.alarm("at", "ring")).rejects.toMatchObject({ code: "ERR_MACHINE_THREW" });
    await expect(cluster.alarm("next", new Map() as never)).rejects.toMatchObject({ code: "ERR_INVALID_COMMAND" });
  });

  it.each(["throw", "soon"])("logs a later answer of %s once, and recovers", async (at) => {
    const { cluster, clock, warnings, set } = await start();
    await cluster.alarm("at", { set: { at: null } });
    await set({ at });
    await clock.advance(15_000);
    await set({ at: 1 });
    await clock.advance(5_100);
    expect(await cluster.query("at")).toBe(null);
    expect(warnings).toEqual([expect.stringContaining("the query has failed, and is retried")]);
  });

  it("rings after an outage in which its time has come", async () => {
    const { cluster, clock, set } = await start();
    await set({ deadlines: [clock.now() + 60_000] });
    await cluster.alarm("next", "ring");
    for (const peer of cluster.peers) await peer.crash();
    await clock.advance(3_600_000);
    for (const peer of cluster.peers) await peer.start();
    await clock.advance(8_000);
    expect(await cluster.query("next")).toBeUndefined();
  });
});

describe("an alarm of a client", () => {
  async function begin(answer: number) {
    const replica = oneReplica();
    replica.state.answer = answer;
    await Promise.all([replica.client.alarm("next", "ring", {}), replica.run(2)]);
    return replica;
  }

  it("rings within a second after the wall clock has jumped past its time", async () => {
    const { state, run } = await begin(YEAR_MS);
    state.wallOffset = YEAR_MS;
    await run(1_010);
    expect(state.commands).toHaveLength(1);
  });

  it("does not ring early when the wall clock is set back", async () => {
    const { state, run } = await begin(100);
    state.wallOffset = -200;
    await run(320);
    expect(state.commands).toEqual([101]);
  });

  it("waits for a log whose time is behind the wall clock, as a host's may be", async () => {
    const { client, state, run } = oneReplica();
    Object.assign(state, { answer: -HOUR_MS + 110, aheadMs: -HOUR_MS });
    await Promise.all([client.alarm("next", "ring", {}), run(120)]);
    expect(state.commands).toEqual([soonAfter(100)]);
  });

  it("rings soon after such a log's time has stepped forward, although no entry follows", async () => {
    const { client, state, run } = oneReplica();
    Object.assign(state, { answer: -1_000, aheadMs: -HOUR_MS });
    await Promise.all([client.alarm("next", "ring", {}), run(100)]);
    expect(state.commands).toEqual([]);
    state.aheadMs = 0;
    await run(2_000);
    expect(state.commands).not.toEqual([]);
  });

  it("warns with the outcome of its command", async () => {
    const logged: unknown[] = [];
    const logger = { debug() {}, info() {}, warn: (...values: unknown[]) => logged.push(...values), error() {} };
    await using cluster = await simulateCluster({ machine: Registers, logger });
    await cluster.propose({ set: { deadlines: [1] } });
    await cluster.alarm("next", "throw");
    await cluster.clock.advance(10_000);
    expect(inspect(logged, { depth: 5 })).toContain("outcome: 'applied'");
    expect(inspect(logged, { depth: 5 })).not.toContain("not-applied");
  });

  it.each([0, 9, 10, 20])("leaves no timer after a stop at %i ms", async (ms) => {
    const { client, timers, run } = await begin(11);
    await run(ms);
    await client.stop(new RaftError("ERR_STOPPED", "stopped"));
    await nextIteration();
    expect(timers.size).toBe(0);
  });
});
