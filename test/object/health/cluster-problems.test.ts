import { expect, test } from "vitest";
import type { ClusterCondition } from "../../../src/monitoring/cluster-condition.ts";
import type { ClusterEvent } from "../../../src/monitoring/cluster-event.ts";
import { IncidentTracker, RECENT_MS } from "../../../src/monitoring/incidents.ts";
import { clusterProblems } from "../../../src/object/health/cluster-problems.ts";

const GIB = 2 ** 30;
const error = new Error("no room");

function tracked() {
  const clock = { now: 0 };
  const tracker = new IncidentTracker(() => clock.now);
  const messages = (parts: Partial<ClusterCondition> = {}) =>
    [...clusterProblems({ ...tracker.current(), unseen: [], ...parts }, 600_000)].map(({ message }) => message);
  const after = (...events: object[]) => {
    for (const event of events) tracker.take({ peer: "p1", ...event } as ClusterEvent);
    return messages();
  };
  return { clock, messages, after };
}

test.each([
  [{ type: "disk-full", error }, { type: "up" }, "The peer p1 is down"],
  [{ type: "given-up", error }, { type: "membership", change: "removed" }, "The peer p1 is down"],
  [
    { type: "repair", stage: "failed", error },
    { type: "repair", stage: "done" },
    "The repair of the peer p1 has failed",
  ],
  [
    { type: "scrub", check: "state", error },
    { type: "scrub", check: "state" },
    "The data of the peer p1 has failed a check",
  ],
])("a problem lasts from %o until %o", (begin, end, message) => {
  const { after } = tracked();
  expect(after(begin, { type: "scrub", check: "store" }, { type: "repair", stage: "started" })).toEqual([message]);
  expect(after(end)).toEqual([]);
});

test("recent elections count, and transfers do not", () => {
  const { clock, after } = tracked();
  const leaders = Array(6).fill({ type: "leader" });
  expect(after(...leaders, ...Array(6).fill({ type: "transfer" }))).toEqual([]);
  expect(after(...leaders)).toEqual(["The peers have elected a leader 6 times in 10 minutes"]);
  clock.now = RECENT_MS + 1;
  expect(after()).toEqual([]);
});

test("a learner that is starting is no problem", () => {
  expect(tracked().messages({ peers: [{ id: "p4", state: "down", isLearner: true }] })).toEqual([]);
});

test("space is low below 1 GiB, or twice the stores on that disk", () => {
  const disk = (device: number, free: number, store: number) => ({
    device,
    directory: `/${device}`,
    freeBytes: free * GIB,
    storeBytes: store * GIB,
  });
  const disks = [disk(1, 0.5, 0), disk(2, 1, 0), disk(3, 3.5, 1), disk(3, 3.5, 1), disk(4, 2, 1)];
  expect(tracked().messages({ disks })).toEqual([
    "The disk of /1 has only 512 MiB of free space",
    "The disk of /3 has only 3.5 GiB of free space",
  ]);
});

test("an archive may lag by its interval and a minute", () => {
  const at = (lagMs: number) => tracked().messages({ archive: { lagMs, everyMs: 300_000, failure: undefined } });
  expect([at(360_000), at(360_001)]).toEqual([[], ["The archive is 6 minutes behind"]]);
});
