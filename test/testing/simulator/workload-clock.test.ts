import { describe, expect, test } from "vitest";
import { atTime } from "../../../src/testing/simulator/workload-clock.ts";

const TIME = Date.UTC(1999, 11, 31);

describe("atTime", () => {
  test("sets each way to read Date", () => {
    const read = () => [Date.now(), new Date().getTime(), Date()];
    expect(atTime(TIME, read)).toEqual([TIME, TIME, new Date(TIME).toString()]);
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
