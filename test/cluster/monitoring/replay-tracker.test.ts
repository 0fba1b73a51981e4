import { expect, test, vi } from "vitest";
import { replayStall } from "../../../src/cluster/client/stall-cause.ts";
import { type ReplayProgress, ReplayTracker } from "../../../src/cluster/monitoring/replay-tracker.ts";

/** A tracker of p1, which has started with 100 entries. */
function tracked() {
  const lines: string[] = [];
  const notices: (readonly ReplayProgress[])[] = [];
  let applying: number | undefined;
  const tracker = new ReplayTracker({
    applying: () => applying,
    log: (level, { message }) => lines.push(`${level}: ${message.split(".")[0]}`),
    notify: ({ replays }) => notices.push(replays),
  });
  tracker.onReport("p1", { lastApplied: 0, lastIndex: 100 });
  const sample = (...positions: (number | undefined)[]) => {
    for (applying of positions) tracker.sample();
  };
  return { tracker, lines, notices, sample };
}

test.each([
  ["a short replay", [10, 60, undefined, undefined]],
  ["a peer that waits for a leader, and then replays quickly", [undefined, undefined, undefined, 50, undefined]],
  ["a peer that lags behind later entries", [50, 100, 200, 300, 400]],
])("%s is not reported", (_, positions) => {
  const { tracker, lines, notices, sample } = tracked();
  tracker.onReport("p1", { lastApplied: 0, lastIndex: 1_000 });
  sample(...positions);
  expect([lines, notices]).toEqual([[], []]);
});

test("a long replay is a warning once, and then its progress and its end are logged", () => {
  const { lines, notices, sample } = tracked();
  sample(10, 20, 30, 40, 50, 60, 70, 80, 90, undefined, undefined);
  expect(lines).toEqual([
    "warn: the log is being replayed: p1 is at entry 30 of 100",
    "info: the log is being replayed: p1 is at entry 80 of 100",
    "info: no peer is replaying the log any more",
  ]);
  expect(notices.map((replays) => replays[0]?.lastApplied)).toEqual([30, 40, 50, 60, 70, 80, 90, undefined]);
});

test("a restarted peer replays up to the new end of its log, without a second warning", () => {
  const { tracker, lines, sample } = tracked();
  sample(10, 20, 30, undefined);
  tracker.onExit("p1");
  tracker.onReport("p1", { lastApplied: 0, lastIndex: 500 });
  sample(100, 200, 300);
  expect(lines.at(-1)).toBe("info: the log is being replayed: p1 is at entry 300 of 500");
});

test("the replay of a follower explains the timeout of a query, but not that of a command", () => {
  const replays = [{ id: "p2", lastApplied: 5, end: 9 }];
  expect(replayStall(replays, "propose", "p1")).toBeUndefined();
  expect(replayStall(replays, "propose", "p2")?.message).toContain("p2 is at entry 5 of 9");
  expect(replayStall(replays, "local", "p1")?.message).toContain("p2 is at entry 5 of 9");
});

test("the warning about a peer that was stuck names that, and advises no snapshots", () => {
  const log = vi.fn();
  const tracker = new ReplayTracker({ applying: () => 2, log, notify() {} });
  tracker.onExit("p1", { code: "ERR_MACHINE_STUCK", message: "p1 was stuck in apply" });
  tracker.onReport("p1", { lastApplied: 0, lastIndex: 3 });
  for (const _ of [1, 2, 3]) tracker.sample();
  expect(log.mock.calls[0]?.[1].message).toMatch(/of 3\. It was restarted after this error: p1 was stuck in apply$/);
});
