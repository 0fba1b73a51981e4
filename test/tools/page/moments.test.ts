import { describe, expect, test } from "vitest";
import type { UntimedStep } from "../../../src/cluster/monitoring/trace.ts";
import { blankPeer } from "../../../src/tools/page/browser/cluster-view.ts";
import { isLeftOf, layoutOf, lineBetween } from "../../../src/tools/page/browser/geometry.ts";
import { cellOf, lastIndexes } from "../../../src/tools/page/browser/log-cells.ts";
import { Moments } from "../../../src/tools/page/browser/moments.ts";
import type { Frame, Moment, PlainEvent } from "../../../src/tools/page/frame.ts";

const PEERS = ["p1", "p2", "p3"].map(blankPeer);

function step(at: number, peer: string, untimed: UntimedStep): Moment {
  return { at, peer, step: { at, ...untimed } };
}

function event(at: number, peer: string, plain: PlainEvent): Moment {
  return { at, peer, event: plain };
}

describe("the history of the page", () => {
  const start = {
    kind: "start",
    currentTerm: 1,
    votedFor: "p1",
    firstIndex: 1,
    lastIndex: 4,
    snapshotIndex: 0,
  } as const;
  const asks = { type: "RequestVote", term: 2, lastLogIndex: 5, lastLogTerm: 1 } as const;
  const vote = step(5, "p2", { kind: "vote", votedFor: "p3", currentTerm: 2 });
  const moments = [
    step(1, "p2", start),
    step(3, "p2", { kind: "receive", from: "p3", message: asks }),
    step(4, "p2", { kind: "role", role: "follower", currentTerm: 2 }),
    vote,
    event(6, "p2", { type: "crash", requested: true }),
  ];

  test("shows the peers as they were at any moment, in whatever order the moments came", () => {
    for (const order of [moments, moments.toReversed()]) {
      const history = new Moments(PEERS);
      for (const moment of order) history.addMoments([moment]);
      expect(history.moments.map(({ at }) => at)).toEqual([1, 3, 4, 5, 6]);
      expect(history.viewAt(vote).peers[1]).toMatchObject({
        state: "up",
        currentTerm: 2,
        votedFor: "p3",
        lastIndex: 4,
      });
      const [, , adopted, , crash] = history.moments as [Moment, Moment, Moment, Moment, Moment];
      expect(history.viewAt(adopted).peers[1]?.votedFor).toBeUndefined();
      expect(history.viewAt(crash).peers[1]).toMatchObject({ state: "down", votedFor: "p3" });
    }
  });

  test("begins with the last frame before the moment", () => {
    const history = new Moments();
    const peers = PEERS.map((peer) => ({ ...peer, state: "up" as const, currentTerm: 7 }));
    const frame: Frame = {
      at: 2,
      peers,
      links: [],
      debugStates: [],
      flights: [],
      repairing: [],
      commits: 0,
      latency: undefined,
      elections: 1,
      moments: moments.slice(0, 1),
    };
    history.addFrame(frame);
    const commit = step(3, "p1", { kind: "commit", commitIndex: 9 });
    history.addMoments([commit]);
    expect(history.viewAt(commit).peers[0]).toMatchObject({ currentTerm: 7, commitIndex: 9 });
  });

  test("explains a vote by the message that asked for it", () => {
    const history = new Moments(PEERS);
    history.addMoments(moments);
    expect(history.explain(vote)).toEqual({
      text: "votes for p3 in term 2",
      why: "It had not voted in this term, and p3's log is at least as up to date as its own: it ends with entry 5 of term 1, and this peer's with entry 4.",
      rule: "§5.4.1",
    });
  });

  test("knows which links were cut from the events", () => {
    const history = new Moments(PEERS);
    const [cut, healed] = [["p2"], ["p2", "p3"]].map((peers, at) => event(at, "p1", { type: "reach", peers }));
    if (cut === undefined || healed === undefined) throw new Error("there are two");
    history.addMoments([cut, healed]);
    expect(history.viewAt(cut).links).toEqual([
      { from: "p1", to: "p3", fault: "blocked", flows: {}, perSecond: 0, lostPerSecond: 0 },
    ]);
    expect(history.viewAt(healed).links).toEqual([]);
  });
});

test.each([1, 2, 3, 5, 7, 9, 64])(
  "a ring of %i peers fits into its drawing, and lines begin outside of the cards",
  (count) => {
    for (const isNarrow of [true, false]) {
      const layout = layoutOf(count, isNarrow);
      const { width, height, card, places } = layout;
      for (const { x, y } of places) {
        expect(Math.min(x - card.width / 2, width - x - card.width / 2)).toBeGreaterThanOrEqual(0);
        expect(Math.min(y - card.height / 2, height - y - card.height / 2)).toBeGreaterThanOrEqual(0);
      }
      const [first, second] = places;
      if (first === undefined || second === undefined || count > 9) continue;
      const [begin] = lineBetween(first, second, layout);
      const isInside = Math.abs(begin.x - first.x) < card.width / 2 && Math.abs(begin.y - first.y) < card.height / 2;
      expect(isInside).toBe(false);
    }
  },
);

test("a line divides the plane", () => {
  const [begin, end] = [
    { x: 0, y: 0 },
    { x: 10, y: 0 },
  ];
  expect([5, -5].map((y) => isLeftOf({ x: 100, y }, begin, end))).toEqual([true, false]);
});

describe("the grid of logs", () => {
  const peer = { ...blankPeer("p1"), currentTerm: 3, firstIndex: 3, commitIndex: 4, lastIndex: 7 };
  const glimpseOf = (lastIndex: number, ...runs: [firstIndex: number, term: number][]) => {
    const terms = runs.map(([firstIndex, term]) => ({ firstIndex, term }));
    return { terms, lastIndex, commitIndex: 4, followers: [], timer: undefined, transferTarget: undefined };
  };

  test("ends with the longest log", () => {
    expect(lastIndexes([peer, blankPeer("p2")], 3)).toEqual([5, 6, 7]);
    expect(lastIndexes([blankPeer("p2")], 3)).toEqual([1, 2, 3]);
  });

  test("tells the state of each entry, and its term where that is certain", () => {
    const row = (debugState: ReturnType<typeof glimpseOf>) =>
      [2, 4, 5, 7, 8]
        .map((index) => cellOf(peer, debugState, index))
        .map(({ state, term }) => `${state} ${term ?? "?"}`);
    expect(row(glimpseOf(6, [2, 1], [5, 3]))).toEqual([
      "compacted ?",
      "committed 1",
      "uncommitted 3",
      "uncommitted 3",
      "absent ?",
    ]);
    // Entry 7 is newer than the debug state, and may be of term 2 or 3.
    expect(row(glimpseOf(6, [2, 1], [5, 2]))[3]).toBe("uncommitted ?");
  });

  test("shows the terms from before a truncation until it happens", () => {
    const history = new Moments();
    const before = step(2, "p1", { kind: "saved" });
    const truncation = step(3, "p1", { kind: "truncate", from: 5 });
    const append = step(4, "p1", { kind: "append", firstIndex: 5, lastIndex: 7 });
    const rest = { peers: [peer], links: [], flights: [], repairing: [], commits: 0, latency: undefined, elections: 1 };
    history.addFrame({ ...rest, at: 1, debugStates: [["p1", glimpseOf(7, [2, 1])]], moments: [] });
    const moments = [before, truncation, append];
    history.addFrame({ ...rest, at: 5, debugStates: [["p1", glimpseOf(7, [2, 1], [5, 3])]], moments });
    const terms = moments.map((moment) => {
      const { peers, debugStates } = history.viewAt(moment);
      return cellOf(peers[0] ?? peer, debugStates.get("p1"), 6).term;
    });
    expect(terms).toEqual([1, undefined, 3]);
  });
});
