import { invariant } from "../../../../base/errors/errors.ts";
import { blindDelete, insert } from "../../../../machine/built-in-writer.ts";
import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import type { Rate } from "../../schedules/rate.ts";
import { handoutKey, RATE_PREFIX } from "../keys.ts";

/** What is stored for a queue that has a rate. Its handouts have the numbers from `first` up to, but not including, `end`. */
export interface StoredRate extends Rate {
  readonly first: number;
  readonly end: number;
  /** The attempts in those handouts. */
  readonly used: number;
}

/** The attempts that one command has handed out, at the log's time. */
export type Handout = readonly [time: number, attempts: number];

/*
 * A rate is a sliding window over a queue's handouts. Invariant: a command hands out no more attempts than `max` exceeds
 * those of the last `perMs` by. So no window of that length has more than `max`.
 */

/** A queue's rate, if it has one. @param object its pseudo-object. */
export function rateOf(state: StateReader, object: string): StoredRate | undefined {
  return state.get(RATE_PREFIX + object) as StoredRate | undefined;
}

/** Sets or, with null, lifts a queue's rate. The handouts of the previous rate count towards the new one. */
export function declareRate(state: StateWriter, object: string, rate: Rate | null): void {
  const before = rateOf(state, object);
  if (rate !== null)
    state.put(RATE_PREFIX + object, { first: 0, end: 0, used: 0, ...before, max: rate.max, perMs: rate.perMs });
  else if (before !== undefined) {
    forgetUntil(state, object, before, Number.POSITIVE_INFINITY);
    blindDelete(state, RATE_PREFIX + object);
  }
}

/** Calls `handOut` with the number of attempts that the rate allows, and records how many it returns. */
export function withinRate(
  state: StateWriter,
  object: string,
  time: number,
  handOut: (allowed: number) => number,
): void {
  const before = rateOf(state, object);
  if (before === undefined) {
    handOut(Number.POSITIVE_INFINITY);
    return;
  }
  const rate = forgetUntil(state, object, before, time - before.perMs);
  const attempts = handOut(Math.max(0, rate.max - rate.used));
  if (attempts > 0) insert(state, handoutKey(object, rate.end), [time, attempts] satisfies Handout);
  state.put(RATE_PREFIX + object, { ...rate, end: rate.end + Math.sign(attempts), used: rate.used + attempts });
}

/** The log's time from which a queue may hand out another attempt; undefined if its rate does not hold it back. */
export function opensAt(state: StateReader, object: string): number | undefined {
  const rate = rateOf(state, object);
  if (rate === undefined) return undefined;
  let opens: number | undefined;
  for (let { first, used } = rate; used >= rate.max; first++) {
    const [time, attempts] = state.get(handoutKey(object, first)) as Handout;
    [opens, used] = [time + rate.perMs, used - attempts];
  }
  return opens;
}

/** Removes the handouts that are no later than `time`. @returns the rate without them, which is not stored yet. */
function forgetUntil(state: StateWriter, object: string, rate: StoredRate, time: number): StoredRate {
  let { first, used } = rate;
  for (; first < rate.end; first++) {
    beginStep();
    const handout = state.get(handoutKey(object, first)) as Handout | undefined;
    invariant(handout !== undefined, () => `the rate of ${object} lacks its handout ${first}`);
    const [at, attempts] = handout;
    if (at > time) break;
    blindDelete(state, handoutKey(object, first));
    used -= attempts;
  }
  return { ...rate, first, used };
}
