import { expect, it } from "vitest";
import { LagTracker } from "../../../src/cluster/monitoring/lag-tracker.ts";

/** A leader that commits 100 entries a second, and a follower that has been down for a minute. */
function setUp() {
  let now = 0;
  const leader = { id: "a", state: "up", commitIndex: 0, lastApplied: 0, isReceiving: false };
  const follower = { ...leader, id: "b", state: "down" };
  const tracker = new LagTracker(
    () => now,
    () => [{ ...leader }, { ...follower }],
  );
  /** @returns in how many of these seconds the follower has lagged. */
  const pass = (seconds: number, appliedPerSecond = 0) => {
    let count = 0;
    for (let second = 0; second < seconds; second++) {
      now += 1_000;
      leader.commitIndex += 100;
      leader.lastApplied += 100;
      follower.lastApplied = Math.min(leader.commitIndex, follower.lastApplied + appliedPerSecond);
      count += tracker.lagging().length;
    }
    return count;
  };
  /** Installs a snapshot of the current state, which takes so long. */
  const install = (seconds: number) => {
    const index = leader.commitIndex;
    follower.isReceiving = true;
    const count = pass(seconds);
    Object.assign(follower, { isReceiving: false, lastApplied: index });
    tracker.installed("b");
    return count;
  };
  expect(pass(60)).toBe(0);
  follower.state = "up";
  return { follower, pass, install };
}

it("excuses a member that gains by the log, but not one that only keeps pace", () => {
  expect(setUp().pass(60, 110)).toBe(0);
  expect(setUp().pass(60, 100)).toBe(56);
});

it("excuses the first snapshot of each catch-up, however long it takes", () => {
  const { follower, pass, install } = setUp();
  expect(install(100) + pass(120, 200)).toBe(0);
  expect(pass(20) + install(100)).toBe(0);
  follower.state = "down";
  pass(1);
  follower.state = "up";
  expect(install(100)).toBe(0);
});

it("reports one snapshot after another, although each is a gain", () => {
  const { pass, install } = setUp();
  expect(install(100)).toBe(0);
  expect(install(60)).toBe(56);
  expect(pass(1) + install(40)).toBe(41);
});

it("reports a transfer that has stalled", () => {
  const { follower, pass } = setUp();
  follower.isReceiving = true;
  expect(pass(10)).toBe(0);
  follower.isReceiving = false;
  expect(pass(10)).toBe(6);
});
