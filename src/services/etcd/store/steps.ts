import { reportProgress } from "../../../machine/clock/command-clock.ts";

/** Work that yields wherever a query may be suspended, so that the peer can interleave other work. */
export type Steps<Result> = Generator<void, Result, void>;

/** Runs all steps without suspending, as a command must. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    reportProgress();
  }
}

/**
 * The work budget of one step (about 10 ms), and the cost of each operation. The unit is one key visited in the index.
 */
export const WORK = { step: 400_000, comparison: 4, selection: 10, read: 400, bytesPerUnit: 32 } as const;

/** Counts the work of a request. */
export class Meter {
  #work = 0;

  /** @returns whether the step's budget is spent, so that the caller should yield. */
  spend(work: number): boolean {
    this.#work += work;
    if (this.#work < WORK.step) return false;
    this.#work = 0;
    return true;
  }
}

/** How many items `Array.prototype.sort` sorts in one go. */
const RUN = 4_096;

/** A stable merge sort. */
export function* sortInSteps<Item>(
  items: Item[],
  compare: (one: Item, other: Item) => number,
  meter: Meter,
): Steps<Item[]> {
  if (items.length <= RUN) {
    if (meter.spend(items.length * Math.log2(RUN) * WORK.comparison)) yield;
    return items.sort(compare);
  }
  const left = yield* sortInSteps(items.slice(0, items.length >> 1), compare, meter);
  const right = yield* sortInSteps(items.slice(items.length >> 1), compare, meter);
  for (let at = 0, fromLeft = 0; at < items.length; at++) {
    const fromRight = at - fromLeft;
    const isLeft =
      fromRight === right.length ||
      (fromLeft < left.length && compare(left[fromLeft] as Item, right[fromRight] as Item) <= 0);
    items[at] = (isLeft ? left[fromLeft++] : right[fromRight]) as Item;
    if (meter.spend(WORK.comparison)) yield;
  }
  return items;
}
