import { describe, expect, test } from "vitest";
import { loads, throughput } from "../../../src/tools/bench/throughput.ts";

const LISTS = {
  peers: [1, 3],
  outstanding: [1, 64],
  bytes: [16, 256],
  durability: ["disk", "process"],
  by: ["supervisor", "session", "kv"],
} as const;

describe("the loads of the throughput", () => {
  test("are all combinations of the given lists", () => {
    const found = loads({ ...LISTS, durability: ["process"] }, new Set(["peers", "bytes", "durability"]));
    expect(found).toHaveLength(8);
    expect(new Set(found.map(({ durability }) => durability))).toEqual(new Set(["process"]));
    expect(found).toContainEqual({ peers: 1, bytes: 16, outstanding: 64, durability: "process", by: "supervisor" });
  });

  test("vary one parameter at a time without options, and none is repeated", () => {
    const found = loads(LISTS, new Set());
    const base = { peers: 3, bytes: 256, outstanding: 1_000, durability: "disk", by: "supervisor" };
    for (const load of found.filter(({ outstanding }) => outstanding === 1_000)) {
      const differing = Object.entries(base).filter(([name, value]) => Reflect.get(load, name) !== value);
      expect(differing.length).toBeLessThanOrEqual(1);
    }
    expect(new Set(found.map((load) => JSON.stringify(load))).size).toBe(found.length);
    expect(found).toHaveLength(9);
  });

  test("with invalid values are wrong usage", () => {
    expect(() => throughput.prepare({ peers: "0" }, false)).toThrow('--peers: expected a number from 1 to 64, got "0"');
    expect(() => throughput.prepare({ outstanding: "1,,2" }, false)).toThrow("--outstanding: expected a number");
    expect(() => throughput.prepare({ durability: "ram" }, false)).toThrow(
      '--durability: expected some of disk, process, got "ram"',
    );
    expect(() => throughput.prepare({ by: "hand" }, false)).toThrow(
      '--by: expected some of supervisor, session, kv, got "hand"',
    );
  });
});
