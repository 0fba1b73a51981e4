import { expect, it } from "vitest";
import { LogTime } from "../../../src/services/hosts/log/log-time.ts";

const HOUR = 3_600_000;

it("passes nearly as the true time does, however wrong the clock of a host is", () => {
  const [right, ahead] = [new LogTime(), new LogTime()];
  const began = Date.UTC(2030, 0);
  let last = 0;
  for (let now = 0; now <= 2 * HOUR; now += 1_000) {
    const stamp = now % 2_000 === 0 ? right.stamp(now, began + now) : ahead.stamp(now, began + now + HOUR);
    expect(stamp).toBeGreaterThanOrEqual(last);
    if (last > 0) expect(Math.abs(stamp - last - 1_000)).toBeLessThanOrEqual(101);
    last = stamp;
    right.seen(stamp, now, began + now);
    ahead.seen(stamp, now, began + now + HOUR);
  }
  expect(Math.abs(last - began - 2 * HOUR)).toBeLessThan(HOUR);
});

it("does not fall behind by a stamp that arrives late", () => {
  const time = new LogTime();
  time.advance(5 * HOUR, 0);
  time.seen(5 * HOUR + 1_000, HOUR, 6 * HOUR);
  expect(time.stamp(HOUR, 6 * HOUR)).toBe(6 * HOUR);
  expect(time.last).toBe(5 * HOUR + 1_000);
});

it.each([0, -HOUR, HOUR])("stamps whole milliseconds that keep pace, with a wall clock that is off by %d", (offset) => {
  const time = new LogTime();
  time.advance(5 * HOUR, 0);
  const stamps = Array.from({ length: 4_001 }, (_, at) => time.stamp(at / 4, 5 * HOUR + Math.floor(at / 4) + offset));
  expect(stamps.filter((stamp) => !Number.isInteger(stamp))).toEqual([]);
  expect(stamps).toEqual(stamps.toSorted((one, other) => one - other));
  expect(stamps.at(-1)).toBeCloseTo(5 * HOUR + 1_000 + 100 * Math.sign(offset), -1);
});

it.each([0, -HOUR])("keeps a stored fraction, and stamps after it, with a wall clock that is off by %d", (offset) => {
  const time = new LogTime();
  const wall = 5 * HOUR + offset;
  time.seen(5 * HOUR + 0.25, 0, wall);
  expect(time.last).toBe(5 * HOUR + 0.25);
  time.seen(time.stamp(0.1, wall), 0.2, wall);
  expect(time.last).toBe(5 * HOUR + 1);
});
