import { expect, it } from "vitest";
import { MonotonicWall } from "../../src/machine/clock/monotonic-wall.ts";

const BEGIN = 1e12;

function setUp() {
  const time = { now: 0, wall: BEGIN };
  const clock = new MonotonicWall({ now: () => time.now, wall: () => Math.floor(time.wall) });
  /** Lets time pass, and returns the clock's reading relative to the beginning. */
  const after = (ms: number, atLeast?: number) => {
    time.now += ms;
    time.wall += ms;
    return clock.read(atLeast) - BEGIN;
  };
  return { time, after };
}

it("measures fractions of a millisecond, and follows the wall clock forward", () => {
  const { time, after } = setUp();
  expect([after(0), after(0.25), after(0.5), after(0.5)]).toEqual([0, 0.25, 0.75, 1.25]);
  time.wall += 5_000;
  expect(after(0.75)).toBe(5_002);
});

it("runs slower after the wall clock is set back, until that has caught up", () => {
  const { time, after } = setUp();
  after(0);
  time.wall -= 1_000;
  expect([after(0), after(1_000), after(19_000), after(1_000)]).toEqual([0, 900, 19_001, 20_001]);
});

it("continues from the time of a command that is ahead", () => {
  const { after } = setUp();
  expect([after(0, BEGIN + 500), after(100), after(0, BEGIN)]).toEqual([500, 590, 590]);
});
