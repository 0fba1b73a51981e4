import { expect, it } from "vitest";
import { CRASH_POINTS } from "../../../../src/tools/testing/simulator/crash-points.ts";
import { describeFault, describeNoise, describePoint } from "../../../../src/tools/testing/simulator/describe-fault.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import type { CutShape } from "../../../../src/tools/testing/simulator/shapes.ts";

it("every fault names its victims, and none has a name that only the simulator knows", () => {
  const plans = Array.from({ length: 60 }, (_, seed) => drawPlan(seed, { forMs: 30_000, mayChange: true }));
  const faults = plans.flatMap((plan) => plan.faults);
  expect(new Set(faults.map(({ kind }) => kind)).size).toBe(21);
  const wrong = faults.filter((fault) => {
    const text = describeFault(fault);
    const victims = "victims" in fault ? fault.victims : "victim" in fault ? [fault.victim] : [];
    const isNamed = victims.every((victim) => text.includes(victim === "leader" ? victim : `p${victim + 1}`));
    return !isNamed || /giant|strand|ambush|usurp|storm|shape|[a-z]Ms|undefined|NaN|false|\de[-+]| {2}| ,/.test(text);
  });
  expect(wrong.map((fault) => describeFault(fault))).toEqual([]);
  expect(
    CRASH_POINTS.map(describePoint).filter((text) => !/^(before|after|while) \w+ing |^between two/.test(text)),
  ).toEqual([]);
});

it.each<[CutShape, RegExp]>([
  ["one", /separates p2 from p1, p3, p4 and p5$/],
  ["halves", /separates p2 and p4 from p1, p3 and p5$/],
  ["bridge", /separates p2 and p4 from p3 and p5, but p1 /],
  ["one-way", /from p2 and p4 to p1, p3 and p5 /],
  ["deaf", /to p2 /],
  ["mute", /from p2 /],
  ["ring", /the 2 peers .* p2-p4-p1-p5-p3$/],
])("a cut of the shape %s says who loses whom, and for how long", (shape, expected) => {
  const text = describeFault({ atMs: 1_500, kind: "cut", shape, order: [1, 3, 0, 4, 2], forMs: 250 });
  expect(text).toMatch(/^at 1\.500 s: for 250 ms, /);
  expect(text).toMatch(expected);
});

it.each([
  [[3, 6, 4, "leader"], 4, "each of p4, p7 and the leader (p5) is paused for 100 ms"],
  [[4, "leader"], 4, "the leader (p5) is paused for 100 ms"],
  [[6, 3, "leader"], undefined, "each of p4, p7 and the leader is paused for 100 ms"],
  [[3, "leader"], "none", "p4 is paused for 100 ms"],
  [["leader"], "none", "a fault for the leader is skipped, since no peer leads"],
] as const)("a fault of %j names each peer that it hits once, if the leader is %s", (victims, leader, expected) => {
  expect(describeFault({ atMs: 0, kind: "pause", victims, forMs: 100 }, leader)).toBe(`at 0.000 s: ${expected}`);
});

it("the noise on the links is a fault too, if there is any", () => {
  const quiet = { delayMs: [1, 2], heldMs: [5, 80], loss: 0, duplicate: 0, hold: 0, ghost: 0 } as const;
  expect(describeNoise(quiet)).toEqual([]);
  expect(describeNoise({ ...quiet, loss: 0.123, hold: 0.05 })).toEqual([
    expect.stringMatching(/12 % .* 5 % .* 80 ms$/),
  ]);
});
