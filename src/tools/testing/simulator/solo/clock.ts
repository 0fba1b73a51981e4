import { Draw } from "../draw.ts";
import { BEGIN_MS } from "../sim-clock.ts";
import { AIMS, DAY, numbersIn, SCALES, type TimedCall } from "./aims.ts";
import { MAX_SPAN_MS } from "./steps.ts";

/*
 * Many bugs of a state machine show only at one millisecond, the deadline of something that expires. A clock that
 * advances by random gaps almost never lands there:
 *
 * 1. A command acquires a lock for 60,000 ms.
 * 2. `apply` treats the lock as free from its deadline on, while `query` treats it as held up to and including the
 *    deadline.
 * 3. The two disagree only exactly 60,000 ms after the command.
 *
 * The simulator does not know a machine's deadlines, so it guesses them from the numbers in recent calls, from common
 * durations, and from the calendar (aims.ts). Such a guess is an aim. The clock jumps to an aim, and takes steps at
 * that time, and often a millisecond before and after.
 *
 * Invariant: the clock never decreases, stays within the span of a run, and draws only from the run's seed.
 */

/** The share of runs that begin shortly before a turn of the calendar. */
const SHARE_AT_TURNS = 0.5;
/**
 * The changes of date at which bugs are likeliest: after a long and a short month, to a month with two digits, to a new
 * year, and around a leap day.
 */
const RARE_TURNS = ["2026-02-01", "2026-03-01", "2026-10-01", "2027-01-01", "2028-02-29", "2028-03-01"] as const;
const SCALE_WEIGHTS = { none: 1, seconds: 1, minutes: 2, hours: 1 } as const;
const AIM_WEIGHTS = { named: 3, milliseconds: 2, "larger unit": 2, round: 6, calendar: 1 } as const;
/** The probability that the clock aims at a step. */
const AIM_RATE = 0.1;
/** The same, right after an aim. The commands there share one time, and so any of their deadlines can be hit. */
const NEXT_AIM_RATE = 0.7;
/** The most steps that happen a millisecond before an aim, at it, and a millisecond after it. */
const MAX_STEPS = { before: 6, at: 12, after: 3 } as const;
/** How many of the last calls suggest aims. */
const RECENT_CALLS = 16;

/**
 * The clock of a solo run, in whole milliseconds since 1970. It advances by the gaps of the run's plan, and now and then
 * jumps to an aim.
 */
export class SoloClock {
  readonly beginsAt: number;
  now: number;
  readonly #draw: Draw;
  readonly #scale: readonly number[];
  readonly #plannedSpanMs: number;
  readonly #recent: TimedCall[] = [];
  #plannedMs = 0;
  /** The times of the next steps, which lie around an aim. */
  #aimed: number[] = [];
  #wasAimed = false;

  /** @param date the time at which the run begins. Default: the seed decides. */
  constructor(seed: number, length: number, plannedSpanMs: number, date: number | undefined) {
    this.#draw = new Draw(seed, "clock", length);
    this.#scale = SCALES[this.#draw.weighted(SCALE_WEIGHTS)];
    this.#plannedSpanMs = plannedSpanMs;
    const drawn = drawBeginning(this.#draw, plannedSpanMs);
    this.beginsAt = date ?? drawn;
    this.now = this.beginsAt;
  }

  /** Advances to the next step. @param plannedMs its time in the plan, since the beginning. */
  advance(plannedMs: number): void {
    const gapMs = plannedMs - this.#plannedMs;
    this.#plannedMs = plannedMs;
    const wantsAim = this.#aimed.length === 0 && this.#draw.chance(this.#wasAimed ? NEXT_AIM_RATE : AIM_RATE);
    const aim = wantsAim ? this.#drawAim() : undefined;
    if (aim !== undefined) this.#aimed = drawTimesAround(this.#draw, aim);
    const aimed = this.#aimed.shift();
    this.#wasAimed = aimed !== undefined;
    this.now = Math.min(aimed ?? this.now + gapMs, this.beginsAt + MAX_SPAN_MS);
  }

  /** Advances to the next step, whose time is given. */
  advanceTo(time: number): void {
    this.now = Math.max(this.now, time);
  }

  /** Notes a call at the current time, whose values may suggest aims. */
  note(input: unknown, output: unknown): void {
    if (this.#scale.length === 0) return;
    this.#recent.push({ time: this.now, numbers: numbersIn(input, output) });
    if (this.#recent.length > RECENT_CALLS) this.#recent.shift();
  }

  #drawAim(): number | undefined {
    // The rest of the plan must still fit into the run.
    const last = this.beginsAt + MAX_SPAN_MS - (this.#plannedSpanMs - this.#plannedMs);
    const farthest = Math.min(last, this.now + Math.max(...this.#scale));
    const suggest = AIMS[this.#draw.weighted(AIM_WEIGHTS)];
    const suggested = this.#recent.flatMap((call) => suggest(call, this.#scale));
    const ahead = suggested.filter((time) => time >= this.now + 1 && time <= farthest);
    const aim = ahead[this.#draw.integer(0, ahead.length - 1)];
    return aim === undefined ? undefined : Math.round(aim);
  }
}

/**
 * The times of the steps around an aim. Half of the aims get no step just before them, because such a step may consume
 * what is about to expire, for example by releasing the lock.
 */
function drawTimesAround(draw: Draw, aim: number): number[] {
  const { before, at, after } = MAX_STEPS;
  const repeat = (time: number, count: number) => Array.from({ length: count }, () => time);
  return [
    ...repeat(aim - 1, draw.chance(0.5) ? 0 : draw.integer(1, before)),
    ...repeat(aim, draw.integer(1, at)),
    ...repeat(aim + 1, draw.integer(0, after)),
  ];
}

/** A run at a turn begins so shortly before it that its plan alone passes it. */
function drawBeginning(draw: Draw, plannedSpanMs: number): number {
  if (!draw.chance(SHARE_AT_TURNS)) return BEGIN_MS;
  const turn = draw.chance(0.75) ? Date.parse(draw.pick(RARE_TURNS)) : Date.UTC(2026, draw.integer(1, 12));
  return turn - draw.integer(1, Math.max(1, Math.min(plannedSpanMs, DAY)));
}
