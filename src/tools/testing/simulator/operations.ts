import type { Draw } from "./draw.ts";
import type { ChangeStep, Mishap, PlannedFault } from "./faults.ts";

const SEQUENCES: readonly [readonly ChangeStep[], ...(readonly ChangeStep[])[]] = [
  ["add", "promote"],
  ["add", "promote"],
  ["add", "promote", "remove"],
  ["add", "promote", "remove leader"],
  ["add", "add", "promote", "promote"],
  ["add"],
  ["promote"],
  ["remove"],
  ["remove", "remove"],
  ["remove leader"],
  ["remove leader", "add"],
];

/** Draws membership changes and leadership transfers. Some overlap, and some follow the death of a leader. */
export function drawOperations(
  draw: Draw,
  { forMs, electionMs }: { readonly forMs: number; readonly electionMs: readonly [number, number] },
): readonly PlannedFault[] {
  const [, longestMs] = electionMs;
  const faults: PlannedFault[] = [];
  const tryMs = () => draw.between([0, 5 * longestMs]);
  // Ids are never reused, so a longer run has no more changes than a short one.
  for (let count = draw.integer(2, 12); count > 0; count--) {
    const atMs = draw.between([0, forMs]);
    if (draw.chance(0.2)) {
      const where = { victims: ["leader"], point: "idle", role: undefined, skip: 0 } as const;
      faults.push({ atMs, kind: "crash", ...where, downMs: draw.between([5, longestMs]), lingerMs: 0, newsLateMs: 0 });
    }
    faults.push({
      atMs,
      kind: "change",
      steps: draw.pick(SEQUENCES),
      isCareless: draw.chance(0.2),
      tryMs: tryMs(),
      mishap: draw.chance(0.5)
        ? draw.pick<Mishap>(["unsaved", "cut off", "cut off", "power loss", "snapshots"])
        : undefined,
      forMs: draw.between([5, 4 * longestMs]),
    });
  }
  const gapMs = draw.between([longestMs, 20 * longestMs]);
  const sometimes = (mostMs: number) => (draw.chance(0.4) ? draw.between([0, mostMs]) : 0);
  for (let atMs = draw.between([0, 2 * gapMs]); atMs < forMs; atMs += draw.between([0, 2 * gapMs])) {
    const delays = { lateMs: sometimes(3 * longestMs), deafMs: sometimes(4 * longestMs) };
    faults.push({ atMs, kind: "transfer", isNamed: draw.chance(0.5), tryMs: tryMs(), ...delays });
  }
  return faults.sort((one, other) => one.atMs - other.atMs);
}
