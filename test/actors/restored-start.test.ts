import { describe, expect, it } from "vitest";
import { awaitRestoredLog, type StartingCluster } from "../../src/actors/app/restored-start.ts";
import { type Clock, NODE_CLOCK } from "../../src/base/time/clock.ts";

type Status = ReturnType<StartingCluster["status"]>;
type Scene = readonly Partial<Status>[];

const END = 1_000;
const STUCK_MS = 5_000;
const STALL_MS = 35_000;
const RESTART = { intensity: 5, periodMs: 10_000, backoffMs: [10, 100] } as const;

interface Script {
  /** When a majority is up. */
  readonly upAt?: number;
  readonly failure?: Error;
  readonly stopsAt?: number;
  readonly restart?: false;
  readonly former?: StartingCluster["directory"]["former"];
  readonly voters?: readonly string[];
}

/** Plays a start in virtual time. @param sceneAt the states of p1, which leads by default, p2 and p3. */
async function play(sceneAt: (ms: number) => Scene, script: Script = {}) {
  const ids = ["p1", "p2", "p3"];
  const { upAt = 0, failure, stopsAt = Number.POSITIVE_INFINITY, restart = RESTART, voters = ids } = script;
  let now = 0;
  const timers = new Set<{ at: number; task: () => void }>();
  const clock: Clock = {
    ...NODE_CLOCK,
    after(ms, task) {
      const timer = { at: now + ms, task };
      timers.add(timer);
      return () => timers.delete(timer);
    },
  };
  const cluster: StartingCluster = {
    directory: { former: script.former ?? [{ lastIndex: 1 }, { lastIndex: END }] },
    peers: ids.map((id) => ({ id })),
    configuration: { voters },
    get client() {
      return { isStopped: now >= stopsAt };
    },
    status: (id) => ({
      id,
      state: "up",
      role: id === "p1" ? "leader" : "follower",
      lastApplied: 0,
      ...sceneAt(now)[ids.indexOf(id)],
    }),
    callsOf: (id) => ({ current: { call: id === "p1" ? "restore" : "none", index: 1 }, parts: now / 1_000 }),
  };
  const lines: string[] = [];
  const unexpected = (message: string) => expect.unreachable(message);
  const logger = { info: (line: string) => lines.push(line), debug: unexpected, warn: unexpected, error: unexpected };
  const started = Promise.withResolvers<void>();
  clock.after(upAt, () => (failure === undefined ? started.resolve() : started.reject(failure)));
  let outcome: { error?: unknown } | undefined;
  awaitRestoredLog(started.promise, cluster, { logger, restart, stuckMs: STUCK_MS }, clock).then(
    () => (outcome = {}),
    (error: unknown) => (outcome = { error }),
  );
  while (outcome === undefined) {
    const next = [...timers].reduce((one, other) => (other.at < one.at ? other : one));
    timers.delete(next);
    now = next.at;
    next.task();
    for (let step = 0; step < 10; step++) await undefined;
  }
  expect(timers.size).toBe(0);
  return { endedAt: now, lines, ...outcome };
}

const applied = (...indices: number[]): Scene => indices.map((index) => ({ lastApplied: Math.floor(index) }));

describe("the start of a restored cluster", () => {
  it("waits as long as any peer makes progress", async () => {
    const { endedAt, lines } = await play((ms) => applied(ms / 20, ms / 100, 0));
    expect(endedAt).toBe(100_000);
    expect(lines).toHaveLength(33);
    expect(lines.at(-1)).toBe(
      "starting the restored cluster: p1 has applied 1000 of 1000 entries; p2 has applied 990 of 1000 entries; p3 has applied 0 of 1000 entries",
    );
  });

  it("waits for a leader that is behind the majority", async () => {
    expect(await play((ms) => applied(ms, END, END))).toEqual({ endedAt: END, lines: [] });
  });

  it("logs its progress before the peers are up", async () => {
    const loading: Scene = [{ state: "down" }, { state: "down" }, { state: "given-up" }];
    const { lines } = await play((ms) => (ms < 7_000 ? loading : applied(END, END)), { upAt: 7_000 });
    expect(lines).toEqual(
      [3, 6].map(
        (n) => `starting the restored cluster: p1 has loaded ${n} parts of its state; p2 is not up yet; p3 has failed`,
      ),
    );
  });

  it("continues while crashed peers are restarted, unless none will be", async () => {
    const sceneAt = (ms: number): Scene => (ms < 100 ? [{}, { state: "down" }, { state: "down" }] : applied(ms, ms));
    expect((await play(sceneAt)).endedAt).toBe(END);
    expect((await play(sceneAt, { restart: false })).endedAt).toBe(0);
  });

  it("stops waiting when the peers stall, or only repeat their work", async () => {
    expect((await play(() => applied(0, 0, 0))).endedAt).toBe(STALL_MS);
    expect((await play((ms) => applied(ms % 500, ms % 500))).endedAt).toBeLessThanOrEqual(STALL_MS + 500);
  });

  it("stops waiting when a majority has failed, or the cluster stops", async () => {
    expect((await play(() => [{}, { state: "given-up" }, { state: "wedged" }])).endedAt).toBe(0);
    expect((await play(() => [], { stopsAt: 50 })).endedAt).toBe(50);
  });

  it("counts only the voters, which may lack a store", async () => {
    const { endedAt } = await play((ms) => applied(END, ms, END), { voters: ["p1", "p2", "p4"] });
    expect(endedAt).toBe(END);
  });

  it("passes on the failure of the start", async () => {
    const failure = new Error("no majority");
    expect(await play(() => [], { upAt: 10, failure })).toEqual({ endedAt: 10, lines: [], error: failure });
  });

  it("does not wait for an election once the entries are applied", async () => {
    const { endedAt } = await play(() => [{ role: "follower", lastApplied: END }, { lastApplied: END }]);
    expect(endedAt).toBe(0);
  });
});

it("another cluster neither waits nor logs", async () => {
  expect(await play(() => [], { former: [], upAt: 10_000 })).toEqual({ endedAt: 10_000, lines: [] });
});
