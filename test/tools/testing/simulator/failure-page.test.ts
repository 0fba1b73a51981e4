import { expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type { KeyValueQuery } from "../../../../src/cluster/kv/map/key-value-types.ts";
import { blankPeer } from "../../../../src/tools/page/browser/cluster-view.ts";
import { Moments } from "../../../../src/tools/page/browser/moments.ts";
import type { Moment } from "../../../../src/tools/page/frame.ts";
import { MomentWatcher } from "../../../../src/tools/testing/simulator/failure-page.ts";
import type { PlannedFault } from "../../../../src/tools/testing/simulator/faults.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";

/** A map that has forgotten everything whenever it is asked. */
class Forgetful extends KeyValueMap {
  override query(query: KeyValueQuery): ReturnType<KeyValueMap["query"]> {
    return new KeyValueMap().query(query);
  }
}

it("a page of answers that no order explains has a drawing of them", async () => {
  const seed = [1, 2, 3, 4, 5, 6, 7, 8].find((candidate) => !drawPlan(candidate, { forMs: 2_000 }).durable) ?? 0;
  const watcher = new MomentWatcher();
  const simulated = { createMachine: () => new Forgetful(), workload: undefined };
  const { violation } = await runPlan(drawPlan(seed, { forMs: 2_000 }), simulated, { watcher });
  expect(violation?.check).toBe("linearizability");
  expect(watcher.history).toMatch(/^<style>#history\{.*<rect class="culprit"/s);
  expect(watcher.latest.at(-1)?.peer).toBe("");
});

/** Runs three peers under these faults. @returns the cut links and the peers that are not up, as the page has them at a time. */
async function drawn(faults: readonly PlannedFault[], watcher = new MomentWatcher()) {
  const plan = { ...drawPlan(1, { forMs: 2_000, peers: 3 }), durable: false, faults };
  await runPlan(plan, { createMachine: () => new KeyValueMap(), workload: undefined }, { watcher });
  const history = new Moments(["p1", "p2", "p3"].map(blankPeer));
  history.addMoments(watcher.latest);
  return (ms: number) => {
    const { links, peers } = history.viewAt(history.moments.findLast(({ at }) => at <= ms) as Moment);
    const states = peers.filter(({ state }) => state !== "up").map(({ id, state }) => `${id} ${state}`);
    states.push(...peers.filter(({ isHanging }) => isHanging).map(({ id }) => `${id} hangs`));
    return [...links.map(({ from, to }) => `${from}>${to}`), ...states];
  };
}

it("the page draws cuts and pauses while they last, also those within other faults", async () => {
  const crash = { point: "idle", role: undefined, skip: 0, lingerMs: 0, newsLateMs: 0 } as const;
  const at = await drawn([
    { atMs: 200, kind: "cut", shape: "deaf", order: [1, 0, 2], forMs: 200 },
    { atMs: 500, kind: "pause", victims: [2], forMs: 400 },
    { atMs: 600, kind: "crash", victims: [2], downMs: 100, ...crash },
    {
      atMs: 1_000,
      kind: "strand",
      victim: 0,
      lateMs: 0,
      muteAfterMs: 0,
      pauseMs: 200,
      crashes: 0,
      forMs: 1e6,
      pressMs: 1e6,
    },
  ]);
  expect([100, 300, 450, 550, 650, 850, 950, 1_100, 1_900, 1e9].map(at)).toEqual([
    [],
    ["p1>p2", "p3>p2"],
    [],
    ["p3 paused"],
    ["p3 down"],
    ["p3 paused"],
    [],
    ["p1>p2", "p1>p3", "p1 paused"],
    ["p1>p2", "p1>p3"],
    [],
  ]);
});

it("a peer that hangs is drawn so, and its next steps come after the hang", async () => {
  const watcher = new MomentWatcher();
  const at = await drawn([{ atMs: 500, kind: "stall", victims: [1], having: "mail", forMs: 966 }], watcher);
  const times = watcher.latest.map((moment) => moment.at);
  expect(times).toEqual(times.toSorted((one, other) => one - other));
  const own = watcher.latest.filter(({ peer }) => peer === "p2");
  const place = own.findIndex((moment) => "event" in moment && moment.event.type === "hang");
  const began = own[place]?.at ?? expect.unreachable();
  expect(own[place + 1]).toMatchObject({ at: expect.closeTo(began + 966), event: { type: "hang", isOver: true } });
  expect([began - 1, began + 1, began + 965, began + 967].map(at)).toEqual([[], ["p2 hangs"], ["p2 hangs"], []]);
});

it("a crash ends a hang, and no step of the dead process follows it", async () => {
  const crash = { kind: "crash", point: "idle", role: undefined, skip: 0, lingerMs: 0, newsLateMs: 0 } as const;
  const watcher = new MomentWatcher();
  const at = await drawn(
    [
      { atMs: 200, kind: "stall", victims: [1], having: "mail", forMs: 1_200 },
      { atMs: 1_000, ...crash, victims: [1], downMs: 800 },
    ],
    watcher,
  );
  expect([999, 1_001, 1_900].map(at)).toEqual([["p2 hangs"], ["p2 down"], []]);
  expect(watcher.latest.filter((one) => one.peer === "p2" && one.at > 1_000 && one.at < 1_800)).toEqual([]);
});

it("the page draws every committed entry as applied in the end, and names the commands", async () => {
  const watcher = new MomentWatcher();
  await drawn([], watcher);
  const history = new Moments(["p1", "p2", "p3"].map(blankPeer));
  history.addMoments(watcher.latest);
  const { peers } = history.viewAt(watcher.latest.at(-1) as Moment);
  expect(peers.map(({ lastApplied }) => lastApplied)).toEqual(peers.map(({ commitIndex }) => commitIndex));
  const applying = watcher.latest.filter(({ commands }) => /op: .* → /.test(commands?.[0] ?? ""));
  expect(new Set(applying.map(({ peer }) => peer)).size).toBe(3);
});

it("a page that omits the early steps still knows what they have left behind", async () => {
  const watcher = new MomentWatcher(5);
  const at = await drawn([{ atMs: 200, kind: "pause", victims: [0], forMs: 1e6 }], watcher);
  expect(watcher.latest.length).toBeLessThan(60);
  expect(at(1e9)).toEqual([]);
});
