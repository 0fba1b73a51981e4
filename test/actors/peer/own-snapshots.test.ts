import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type LogFacts,
  nextSnapshot,
  type ReasonToSnapshot,
  type ReasonToWait,
  reasonToSnapshot,
  reasonToWait,
  type WaitFacts,
} from "../../../src/actors/peer/snapshot-reasons.ts";

describe("nextSnapshot", () => {
  it("spreads the peers' snapshots evenly over the entries between two snapshots of one peer", () => {
    const due = (last: number) => [0, 1, 2].map((position) => nextSnapshot(last, 30, position, 3));
    expect(due(0)).toEqual([30, 10, 20]);
    expect(due(30)).toEqual([60, 40, 50]);
  });

  it("keeps to the same places after a snapshot that was late or came from the leader", () => {
    expect(nextSnapshot(13, 30, 1, 3)).toBe(40);
    expect(nextSnapshot(39, 30, 1, 3)).toBe(40);
    expect(nextSnapshot(40, 30, 1, 3)).toBe(70);
  });

  it("is never further away than the interval, and always at the same place in it", async () => {
    const one = fc.record({
      last: fc.nat(),
      every: fc.integer({ min: 1, max: 10_000 }),
      peers: fc.integer({ min: 1, max: 9 }),
    });
    await fc.assert(
      fc.property(one, fc.nat(8), ({ last, every, peers }, drawn) => {
        const position = drawn % peers;
        const next = nextSnapshot(last, every, position, peers);
        expect(next).toBeGreaterThan(last);
        expect(next - last).toBeLessThanOrEqual(every);
        expect(next % every).toBe(Math.floor((position * every) / peers));
      }),
    );
  });
});

describe("the reasons", () => {
  const QUIET: LogFacts = {
    ...{ every: 100, costs: undefined, mayComeEarly: true, position: 0, members: 3, last: 0, index: 10 },
    ...{ steps: 10, bytes: 0, storedBytes: 0, isNeeded: false, durable: undefined },
  };
  const DURABLE = { hasOutdatedBase: false, isLogUnneeded: false };
  const FREE: WaitFacts = {
    ...{ isReplayUnchecked: false, isInProgress: false, isReceiving: false, isCatchingUp: false, isSending: false },
    ...{ hasLeader: true, isStopping: false, hasOwnCalls: false, turn: undefined, stateBytes: 0, log: QUIET },
  };
  /** The last snapshot took 20 ms, so another is cheap after a replay of 200 ms, due after 270, and overdue after 540. */
  const replayOf = (appliedMs: number) => ({ storedBytes: 1e6, encodedMs: 18, entries: 0, appliedMs });
  const LEADS = { mayHandOver: true, isTaken: true };
  const FOLLOWS = { mayHandOver: false, isTaken: true };

  it.each<[Partial<LogFacts>, ReasonToSnapshot | undefined]>([
    [{}, undefined],
    [{ isNeeded: true, every: 0 }, "needed"],
    [{ isNeeded: true, last: 10 }, undefined],
    [{ durable: DURABLE, storedBytes: 1 }, "second-copy"],
    [{ durable: { ...DURABLE, hasOutdatedBase: true } }, "outdated-base"],
    [{ index: 100 }, "entries"],
    [{ index: 100, every: 0 }, undefined],
    [{ index: 100, costs: replayOf(199) }, undefined],
    [{ steps: 100, costs: replayOf(199) }, undefined],
    [{ index: 100, costs: replayOf(201) }, "entries"],
    [{ index: 100, costs: { ...replayOf(0), storedBytes: 1_000 } }, "entries"],
    [{ costs: replayOf(269) }, undefined],
    [{ costs: replayOf(271) }, "replay"],
    [{ costs: { ...replayOf(0), entries: 271_000 } }, "replay"],
    [{ costs: replayOf(271), mayComeEarly: false }, undefined],
    [{ costs: replayOf(0), bytes: 64 << 20 }, "bytes"],
    [{ steps: 100 }, "steps"],
    [{ bytes: 64 << 20 }, "bytes"],
    [{ bytes: 4 << 20, durable: DURABLE }, undefined],
    [{ bytes: 4 << 20, durable: { ...DURABLE, isLogUnneeded: true } }, "unneeded-log"],
  ])("to take a snapshot: %j gives %s", (facts, reason) => {
    const given = { isAwaited: false, isRequested: false, isIdle: false, log: { ...QUIET, ...facts } };
    expect(reasonToSnapshot(given)).toBe(reason);
    expect(reasonToSnapshot({ ...given, isIdle: true })).toBe(reason ?? "idle");
    expect(reasonToSnapshot({ ...given, isRequested: true })).toBe("requested");
  });

  it.each<[ReasonToSnapshot, Partial<WaitFacts>, ReasonToWait | undefined]>([
    ["entries", {}, undefined],
    ["awaited", { isReplayUnchecked: true }, "unchecked-replay"],
    ["awaited", { isSending: true, isCatchingUp: true }, undefined],
    ["requested", { isInProgress: true }, "in-progress"],
    ["requested", { isReceiving: true }, "receiving"],
    ["entries", { isCatchingUp: true }, "catch-up"],
    ["requested", { isCatchingUp: true }, undefined],
    ["requested", { isSending: true }, "sending"],
    ["entries", { isSending: true, log: { ...QUIET, index: 1_000 } }, undefined],
    ["idle", { hasLeader: false }, "no-leader"],
    ["entries", { hasLeader: false }, undefined],
    ["entries", { isStopping: true }, "stopping"],
    ["requested", { isStopping: true, turn: LEADS }, undefined],
    ["needed", { turn: LEADS }, undefined],
    ["replay", { turn: LEADS }, "handover"],
    ["entries", { turn: FOLLOWS, hasOwnCalls: true }, "own-calls"],
    ["entries", { hasOwnCalls: true }, undefined],
    ["bytes", { turn: FOLLOWS }, "turn"],
    ["entries", { turn: { ...FOLLOWS, isTaken: false } }, undefined],
    ["entries", { turn: LEADS, log: { ...QUIET, index: 1_000 } }, undefined],
    ["replay", { turn: LEADS, log: { ...QUIET, index: 1_000, costs: replayOf(199) } }, "handover"],
    ["replay", { turn: LEADS, log: { ...QUIET, index: 1_000, costs: replayOf(539) } }, "handover"],
    ["replay", { turn: { ...LEADS, isTaken: false }, log: { ...QUIET, costs: replayOf(541) } }, undefined],
    ["replay", { turn: FOLLOWS, log: { ...QUIET, costs: replayOf(541) } }, undefined],
    ["replay", { turn: LEADS, log: { ...QUIET, costs: replayOf(1_079) } }, "handover"],
    ["replay", { turn: LEADS, log: { ...QUIET, costs: replayOf(1_081) } }, undefined],
    ["bytes", { turn: FOLLOWS, log: { ...QUIET, bytes: 192 << 20 } }, undefined],
  ])("to wait: %s with %j gives %s", (reason, facts, wait) => {
    expect(reasonToWait(reason, { ...FREE, ...facts })).toBe(wait);
  });
});
