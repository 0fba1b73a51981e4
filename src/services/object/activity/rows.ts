import * as v from "valibot";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { oneOf, optionType } from "../../../base/options/option-types.ts";
import { parseTime } from "../../../base/time/parse-time.ts";
import { WAIT_NAMES, type WaitOptions } from "../../../cluster/client/call-options.ts";
import { merged } from "../store/activity/figures.ts";
import { type ActivityKind, type Figures, HOUR_MS, KEPT_MS, MINUTE_MS, stepAt } from "../store/activity/format.ts";
import type { Activity } from "./activity.ts";
import { percentileOf } from "./durations.ts";

/** The options of `activity`. Each step that overlaps the time from `from` up to `to` is included whole. */
export interface ActivityOptions extends Pick<WaitOptions, "signal" | "timeoutMs"> {
  /** A date, milliseconds since 1970, or a text with a zone. Default: a day before `to`, or before the present. */
  readonly from?: Date | string | number | undefined;
  /** The same. Default: the present. */
  readonly to?: Date | string | number | undefined;
  /**
   * The length of a step: a multiple of 60,000. Steps begin at its multiples since 1970. Whole hours reach back for two weeks, and
   * other lengths for six hours. Default: a minute if that reaches back to `from`, and otherwise an hour. `Infinity` joins the
   * default steps into one.
   */
  readonly stepMs?: number | undefined;
  /** Only the rows of this kind. */
  readonly kind?: ActivityKind | undefined;
  /** Only the rows with this name. */
  readonly name?: string | undefined;
}

/** The calls or attempts of one name that have ended in one step, in all processes. */
export interface ActivityRow {
  /** The start of the step. */
  readonly at: Date;
  readonly kind: ActivityKind;
  /** The class and method, as in "Invoice.collect", the queue, or the consumer. "(other)" stands for the names that a step had no room for. */
  readonly name: string;
  readonly count: number;
  /** How many of them have failed. A `RetryLater` is no failure. */
  readonly failed: number;
  /** The median duration in milliseconds: how long a caller has waited, or an attempt has run. It may be a fifth off. */
  readonly p50Ms: number;
  /** The same for the 99th percentile. */
  readonly p99Ms: number;
}

const DAY_MS = 24 * HOUR_MS;
const KINDS: readonly ActivityKind[] = ["call", "timer", "task", "consumer"];
/** The options of `activity`. */
export const ACTIVITY = strictOptions<ActivityOptions>("activity: ", {
  ...WAIT_NAMES,
  from: true,
  to: true,
  stepMs: optionType("a multiple of 60,000, such as 3_600_000 for an hour", isStep),
  kind: oneOf(...KINDS),
  name: v.string('a name such as "Invoice.collect", or that of a queue'),
});

/** Implements `ObjectHandle.activity`. @param now on the wall clock. */
export async function readRows(activity: Activity, options: ActivityOptions, now: number): Promise<ActivityRow[]> {
  const { from, to, stepMs: wanted, kind, name, limits } = parseOptions(options, now);
  const finest = from >= now - KEPT_MS[MINUTE_MS] ? MINUTE_MS : HOUR_MS;
  const stepMs = wanted ?? finest;
  const isOneStep = stepMs === Number.POSITIVE_INFINITY;
  const alignMs = isOneStep ? finest : stepMs;
  const range = { from: stepAt(from, alignMs), to: to <= from ? 0 : Math.ceil(to / alignMs) * alignMs };
  const resolution = alignMs % HOUR_MS === 0 ? HOUR_MS : MINUTE_MS;
  const byStep = new Map<number, (readonly Figures[])[]>();
  for (const [, at, figures] of await activity.read({ resolution, ...range, kind, name }, limits)) {
    const start = isOneStep ? range.from : stepAt(at, stepMs);
    if (!byStep.get(start)?.push(figures)) byStep.set(start, [figures]);
  }
  return [...byStep]
    .sort(([one], [other]) => one - other)
    .flatMap(([at, parts]) => merged(parts.flat()).map((figures) => rowOf(at, figures)));
}

function rowOf(at: number, [kind, name, count, failed, , , durations]: Figures): ActivityRow {
  const [p50Ms, p99Ms] = [percentileOf(durations, count, 0.5), percentileOf(durations, count, 0.99)];
  return { at: new Date(at), kind, name, count, failed, p50Ms, p99Ms };
}

function parseOptions(options: ActivityOptions, now: number) {
  const { from: start, to: end, stepMs, kind, name, ...limits } = options;
  // The clocks of other processes may be a little ahead.
  const to = end === undefined ? now + MINUTE_MS : parseTime("activity: to", end);
  const from = start === undefined ? Math.min(to, now) - DAY_MS : parseTime("activity: from", start);
  if (end !== undefined && to < from) throw invalidOption("activity: to", "a time that is not before `from`", end);
  return { from, to, stepMs, kind, name, limits };
}

function isStep(ms: unknown): boolean {
  return typeof ms === "number" && ms > 0 && (ms === Number.POSITIVE_INFINITY || Number.isSafeInteger(ms / MINUTE_MS));
}
