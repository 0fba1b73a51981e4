import { removeChunks } from "../../../testing/remove-chunks.ts";
import type { Step } from "./steps.ts";

/** The most runs that shrinking takes. */
const MAX_RUNS = 600;

/**
 * Finds fewer and simpler steps that still fail.
 * @param replay resolves with the steps that were taken up to the failure, or with undefined if there was none.
 */
export async function shrink(
  steps: readonly Step[],
  replay: (steps: readonly Step[]) => Promise<readonly Step[] | undefined>,
): Promise<void> {
  let best = steps;
  let runs = 0;
  const attempt = async (candidate: readonly Step[]) => {
    const taken = runs++ < MAX_RUNS ? await replay(candidate) : undefined;
    best = taken ?? best;
    return taken;
  };

  for (let before: readonly Step[] | undefined; before !== best;) {
    before = best;
    // A failure seldom needs the terms before its own, and a short run costs little.
    for (let length = 1; length < best.length; length++) await attempt(best.slice(-length));
    await removeChunks(best, attempt);
    // Simpler steps depend more on each other, so they wait until none can be removed.
    if (before !== best) continue;
    for (let at = 0; at < best.length; at++) {
      for (const step of simplerThan(best[at])) if (await attempt(best.with(at, step))) break;
    }
  }
}

function simplerThan(step: Step | undefined): Step[] {
  if (step?.kind !== "round")
    return step && "count" in step && step.count > 1 ? [{ ...step, count: step.count - 1 }] : [];
  return [
    ...step.reaches.map((_, at) => ({ ...step, reaches: step.reaches.toSpliced(at, 1) })),
    ...[1, 2].filter((hops) => hops < step.hops).map((hops) => ({ ...step, hops })),
  ];
}
