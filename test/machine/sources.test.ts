import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { afterEach, describe, expect, it, vi } from "vitest";
import { open, Supervisor } from "../../src/index.ts";
import { runAt, seedCommands } from "../../src/machine/clock/command-clock.ts";
import { decode, encode } from "../../src/machine/codec/codec.ts";
import { COMMAND_READINGS, withReadings } from "../../src/tools/testing/globals/readings.ts";
import { openInMemory, simulateCluster } from "../../src/tools/testing/index.ts";

// Reads every source of time and randomness in every place.

interface Reading {
  time: number;
  entryTime?: number;
  wrongClocks: string[];
  performanceNow: number;
  random: unknown[];
}

const fixture = (name: string) => new URL(`fixtures/sources/${name}`, import.meta.url);
const capture: () => () => Reading = createRequire(import.meta.url)("./fixtures/sources/capture.cjs");
const PATIENT = { timeoutMs: 60_000 };
const DAY_MS = 86_400_000;
const BIRTHDAY = new (class Birthday extends Date {})();
const daysAhead = (time: unknown) => Math.round((Number(time) - Date.now()) / DAY_MS) + 0;

class Sources {
  read() {
    return capture()();
  }
}

function expectEntryTime(result: unknown): void {
  const { entryTime } = result as Reading;
  expect(result).toMatchObject({ time: entryTime, performanceNow: entryTime, wrongClocks: [] });
}

function expectDistinct(readings: Reading[]): void {
  const drawn = readings.flatMap(({ random }) => random);
  expect(new Set(drawn).size).toBe(drawn.length);
}

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

describe.each([
  ["without a preload", ""],
  ["captured by --require", `--require ${JSON.stringify(fileURLToPath(fixture("preload.cjs")))}`],
  ["captured by --import", `--import ${fixture("preload.cjs")}`],
])("on threads, %s", (_, flags) => {
  const search = flags && "?preloaded";

  it("commands read their entry, and queries the cluster's clock, also in a reused thread", async () => {
    vi.stubEnv("NODE_OPTIONS", flags);
    for (const days of [3, 0]) {
      const machine = fixture(`reader.mjs${search}`);
      await using supervisor = await Supervisor.start({ peers: 2, machine, reuseThreads: true });
      await supervisor.faults.clock({ offsetMs: days * DAY_MS });
      const { result } = await supervisor.propose("read", PATIENT);
      expectEntryTime(result);
      expect(daysAhead((result as Reading).time)).toBe(days);
      const ask = (what: string) =>
        Promise.all(supervisor.peers.map((peer) => peer.query(what, { consistency: "local" })));
      await expect.poll(() => ask("last")).toEqual([result, result]);
      expect((await ask("time")).map(daysAhead)).toEqual([days, days]);
      if (flags === "") continue;
      await expect.poll(async () => (await ask("preload")).flat()).not.toContain(undefined);
      const outside = (await ask("preload")).flat() as Reading[];
      expect(outside.map(({ time }) => daysAhead(time))).toEqual([0, 0, 0, 0]);
      expectDistinct(outside);
    }
  });

  it("methods read the timers' clock, also after it is set back, and real randomness", async () => {
    vi.stubEnv("NODE_OPTIONS", flags);
    const options = { peers: 1, reuseThreads: true };
    await using app = await open<{ Sources: typeof Sources }>(fixture(`classes.mjs${search}`), options);
    let latest = 0;
    for (const days of [3, -3]) {
      await app.supervisor.faults.clock({ offsetMs: days * DAY_MS });
      // Seeded numbers would repeat within a millisecond.
      const readings = await Promise.all(Array.from({ length: 50 }, () => app.Sources.get("a", PATIENT).read()));
      for (const reading of readings) {
        expect(daysAhead(reading.time)).toBe(days);
        latest = Math.max(latest, reading.time);
        expect(reading).toMatchObject({ performanceNow: latest, wrongClocks: [] });
      }
      expectDistinct(readings);
    }
  });
});

it.each([
  ["threads", () => Supervisor.start({ peers: 1, machine: fixture("reader.mjs"), reuseThreads: true })],
  ["virtual time", () => simulateCluster({ seed: 1, machine: fixture("reader.mjs") })],
])("in %s, a query's performance.now is not set back with the clock", async (_, start) => {
  await using cluster = await start();
  await cluster.faults.clock({ offsetMs: 3 * DAY_MS });
  const { performanceNow } = (await cluster.propose("read", PATIENT)).result as Reading;
  await cluster.faults.clock({ offsetMs: 0 });
  const first = Number(await cluster.query("performance", PATIENT));
  expect(first).toBeGreaterThanOrEqual(performanceNow);
  expect(first).toBeLessThan(performanceNow + DAY_MS);
  expect(await cluster.query("performance", PATIENT)).toBeGreaterThanOrEqual(first);
});

it("a timeOrigin that the module has captured, plus a query's performance.now, is the present", async () => {
  await using supervisor = await Supervisor.start({ peers: 1, machine: fixture("reader.mjs"), reuseThreads: true });
  expect(Math.abs(Number(await supervisor.query("since the origin", PATIENT)))).toBeLessThan(DAY_MS);
});

it("an idle session on threads is renewed after the clock has jumped past its expiry", async () => {
  await using supervisor = await Supervisor.start({ peers: 1, reuseThreads: true });
  const put = { op: "put", key: "k", value: 1 };
  const session = supervisor.session({ expireMs: DAY_MS });
  await session.propose(put, PATIENT);
  await supervisor.faults.clock({ offsetMs: 3 * DAY_MS });
  await supervisor.session().propose(put, PATIENT);
  await expect(session.propose(put, PATIENT)).resolves.toBeDefined();
});

describe.each([
  ["real timers", () => {}],
  ["vi.setSystemTime", () => vi.setSystemTime("2040-05-01")],
  ["vi.useFakeTimers", () => vi.useFakeTimers({ now: new Date("2040-05-01") })],
])("under %s", (_, fake) => {
  it("a simulated cluster's commands read their entry, and clock.run reads virtual time", async () => {
    fake();
    const play = async () => {
      await using cluster = await simulateCluster({ seed: 1, machine: fixture("reader.mjs") });
      const { result } = await cluster.propose("read", PATIENT);
      expectEntryTime(result);
      const reading = await cluster.clock.run(async () => capture()());
      expect(reading).toMatchObject({ time: cluster.clock.now(), wrongClocks: [] });
      return [result, reading];
    };
    expect(await play()).toEqual(await play());
  });

  it("methods in memory read the app's clock, and real randomness", async () => {
    fake();
    await using app = await openInMemory({ Sources });
    await app.clock.advance(3 * DAY_MS);
    const readings = [await app.Sources.get("a").read(), await app.Sources.get("a").read()];
    expect(readings[0]).toMatchObject({ time: app.clock.now(), wrongClocks: [] });
    expectDistinct(readings);
  });

  it("both encoders take a date, also once the real timers are back, and refuse a subclass", async () => {
    fake();
    const date = new Date();
    class Diary {
      dates: Date[] = [];
      add(isBirthday: boolean) {
        this.dates.push(isBirthday ? BIRTHDAY : date);
        return Number(this.dates[0]);
      }
    }
    await using app = await openInMemory({ Diary });
    for (const id of ["during", "after"]) {
      if (id === "after") vi.useRealTimers();
      expect((decode(encode(date, "command", 100)) as Date).getTime()).toBe(date.getTime());
      expect(await app.Diary.get(id).add(false)).toBe(date.getTime());
      expect(() => encode(BIRTHDAY, "command", 100)).toThrow("Birthday");
      await expect(app.Diary.get(id).add(true)).rejects.toThrow("Birthday");
    }
  });
});

it("a logged command draws the numbers that earlier versions drew", () => {
  seedCommands("cluster");
  const read = () => runAt({ index: 7, time: 1e12 }, capture());
  expect(withReadings(COMMAND_READINGS, read).random).toEqual([
    0.6168775055910088,
    "863ea174-b3f3-40f9-aaff-ce9d039135e4",
    "682c629d-4f71-4028-b1a2-c3316f5fc4fe",
    "2184306138,1953474516,1198613674,2143475928",
  ]);
});
