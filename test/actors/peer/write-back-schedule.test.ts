import { expect, test } from "vitest";
import { WriteBackSchedule } from "../../../src/actors/peer/write-back-schedule.ts";

const ELECTION_MS = 150;
const KIB = 1 << 10;

function begin(schedule: WriteBackSchedule, bytes: number, now: number): boolean {
  return schedule.isDue(bytes, now) && schedule.tryLock(now);
}

/** Fills the buffer in steps, and saves it each time that it is full. @returns the durations of the saves. */
function saveUnderLoad(schedule: WriteBackSchedule, msOf: (bytes: number) => number, stepBytes = 16 * KIB): number[] {
  return Array.from({ length: 40 }, () => {
    let bytes = stepBytes;
    while (!begin(schedule, bytes, 0)) bytes += stepBytes;
    schedule.writtenBack(bytes, msOf(bytes));
    return msOf(bytes);
  });
}

test.each([
  ["a fast disk", (bytes: number) => 2 + bytes / (200 * KIB)],
  ["scattered keys", (bytes: number) => 5 + bytes / (8 * KIB)],
  ["mostly fixed costs", (bytes: number) => 25 + bytes / (100 * KIB)],
])("saves settle just below a third of the election timeout: %s", (_, msOf) => {
  for (const tookMs of saveUnderLoad(new WriteBackSchedule(ELECTION_MS), msOf).slice(30)) {
    expect(tookMs).toBeGreaterThan(ELECTION_MS / 5);
    expect(tookMs).toBeLessThan(ELECTION_MS / 3);
  }
});

test("one save that is far too slow makes the next one short enough", () => {
  const schedule = new WriteBackSchedule(ELECTION_MS);
  saveUnderLoad(schedule, (bytes) => bytes / (200 * KIB));
  const [, second] = saveUnderLoad(schedule, (bytes) => bytes / (20 * KIB));
  expect(second).toBeLessThan(ELECTION_MS / 3);
});

test("few changes wait for less than a second, and none for more than five", () => {
  const schedule = new WriteBackSchedule(ELECTION_MS);
  expect([0, 100, 999].map((now) => begin(schedule, 100, now))).toEqual([false, false, true]);
  schedule.writtenBack(256 * KIB, 1_000);
  expect([1_000, 6_000].map((now) => begin(schedule, 100, now))).toEqual([false, true]);
});

test("peers take turns, but none waits long for one that has died", () => {
  const saving = new Int32Array(1);
  const [one, other] = [new WriteBackSchedule(ELECTION_MS, saving), new WriteBackSchedule(ELECTION_MS, saving)];
  const full = 64 << 20;
  expect([begin(one, full, 0), begin(other, full, 0)]).toEqual([true, false]);
  expect(other.wakeAt).toBeLessThan(10);
  one.writtenBack(full, 10);
  expect([begin(other, full, 10), begin(one, full, 20)]).toEqual([true, false]);
  expect(begin(one, full, 20 + ELECTION_MS)).toBe(true);
});
