import { describe, expect, test } from "vitest";
import { BEGIN_MS } from "../../../../src/tools/testing/simulator/sim-clock.ts";
import { atTime } from "../../../../src/tools/testing/simulator/workload-clock.ts";
import { reportOf } from "../fixtures/report-of.ts";

const TIME = Date.UTC(1999, 11, 31);

describe("atTime", () => {
  test("sets each way to read Date", () => {
    const read = () => [Date.now(), new Date(), Date()];
    expect(atTime(TIME, read)).toEqual([TIME, new Date(TIME), new Date(TIME).toString()]);
  });

  test("leaves random numbers and performance.now real", () => {
    expect(atTime(TIME, () => Math.random())).not.toBe(atTime(TIME, () => Math.random()));
    const before = performance.now();
    const within = atTime(TIME, () => performance.now());
    expect(within).toBeGreaterThanOrEqual(before);
    expect(within).toBeLessThanOrEqual(performance.now());
  });

  test("restores the outer clock, also if the call throws", () => {
    const fail = () => {
      throw new Error("planted");
    };
    atTime(TIME, () => {
      expect(() => atTime(0, fail)).toThrow("planted");
      expect(Date.now()).toBe(TIME);
    });
    expect(Date.now()).toBeGreaterThan(TIME);
  });
});

describe("in a cluster, Date shows the run's clock", () => {
  const OBJECT = "export default class { count = 0; add() { this.count++; } }";
  const MACHINE = `export default class {
    version = 1; appliesSince = 1;
    apply() {} query() {} snapshot() { return new Uint8Array(1); } restore(chunks) { Array.from(chunks); }
  }`;

  test.each([
    ["command", MACHINE, "{ command: read }"],
    ["query", MACHINE, "{ command: () => 1, query: read }"],
    ["an object's calls", OBJECT, "{ calls: { add: () => [read()] } }"],
  ])("within %s", async (_, code, workload) => {
    const source = `${code}
      export const times = [];
      const read = () => times.push(Date.now()) && 1;
      export const simulation = ${workload};`;
    const machine = `data:text/javascript,${encodeURIComponent(source)}`;
    // A reduction plays the seed exactly once.
    const reduction = { keep: [] };
    const { failures, seconds } = await reportOf({ machine, seeds: [1, 1], forMs: 3_000, threads: 0, reduction });
    const { times }: { times: number[] } = await import(machine);
    expect(failures).toEqual([]);
    expect(times.filter((time) => !Number.isInteger(time))).toEqual([]);
    expect(times).toEqual(times.toSorted((one, other) => one - other));
    expect(times[0]).toBeGreaterThanOrEqual(BEGIN_MS);
    expect(times.at(-1)).toBeGreaterThan(times[0] ?? 0);
    expect(times.at(-1)).toBeLessThanOrEqual(BEGIN_MS + seconds * 1_000);
  });
});
