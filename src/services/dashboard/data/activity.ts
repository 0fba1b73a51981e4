import type { ActivityRow } from "../../../index.ts";
import { wallNow } from "../../../timers.ts";
import { codeOf } from "../http/errors.ts";
import { type App, READ } from "./app.ts";

const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** The name under which `activity` sums the names beyond its limit. */
export const OTHER = "(other)";

/** A smaller rise may be noise: percentiles are approximate, and a garbage collection takes milliseconds. */
const SLOWER = { factor: 2, ms: 10 };

/** A method, a queue or a consumer. */
export type Subject = Pick<ActivityRow, "kind" | "name">;

/** A number of steps, the last of which is in progress. */
export interface Period {
  readonly label: string;
  readonly stepMs: number;
  readonly steps: number;
}

export const PERIODS = {
  recent: { label: "10 minutes", stepMs: MINUTE_MS, steps: 10 },
  hour: { label: "60 minutes", stepMs: MINUTE_MS, steps: 60 },
  day: { label: "24 hours", stepMs: HOUR_MS, steps: 24 },
} satisfies Record<string, Period>;

/** The times `[from, to)`, in milliseconds since 1970. */
export interface Range {
  readonly from: number;
  readonly to: number;
}

/** A period at a certain time. `to` is the end of the step in progress. */
export interface Span extends Period, Range {
  readonly now: number;
}

export interface Step {
  readonly at: number;
  readonly rows: readonly ActivityRow[];
}

/** A subject's figures in a span, and in the same hours of the day before. At least one of them is present. */
export interface Comparison extends Subject {
  readonly current?: ActivityRow;
  readonly before?: ActivityRow;
}

interface Slowdown {
  readonly percentile: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** The app's time, which is virtual in memory. An `App` has only methods, so the clock is read from the handle behind it. */
export function nowOf(app: App): number {
  const { clock } = app.valueOf() as { readonly clock?: { now(): number } };
  return clock?.now() ?? wallNow();
}

export function spanOf(period: Period, now: number): Span {
  const to = floorTo(now, period.stepMs) + period.stepMs;
  return { ...period, now, from: Math.max(0, to - period.steps * period.stepMs), to };
}

/** The same range a day earlier, widened to whole hours, since minutes are not kept for that long. */
export function dayBefore({ from, to }: Range): Range {
  return { from: floorTo(from - DAY_MS, HOUR_MS), to: Math.ceil((to - DAY_MS) / HOUR_MS) * HOUR_MS };
}

/** Whether a read has failed because of `activity: false`. The dashboard's own options are always valid. */
export function isTurnedOff(error: unknown): boolean {
  return codeOf(error) === "ERR_INVALID_OPTION";
}

/** Every step of the span, also those without activity. */
export async function readSteps(app: App, span: Span, subject?: Subject): Promise<Step[]> {
  const steps = startsOf(span).map((at) => ({ at, rows: [] as ActivityRow[] }));
  for (const row of await read(app, span, span.stepMs, subject))
    steps[(row.at.getTime() - span.from) / span.stepMs]?.rows.push(row);
  return steps;
}

/** For each step of the span, the subject's figures in that hour of the day before. */
export async function readStepsBefore(app: App, span: Span, subject: Subject): Promise<(ActivityRow | undefined)[]> {
  const rows = await read(app, dayBefore(span), HOUR_MS, subject);
  return startsOf(span).map((start) => rows.find(({ at }) => at.getTime() === floorTo(start - DAY_MS, HOUR_MS)));
}

/** The slowest come first, and those that were active only the day before come last. */
export async function readComparisons(app: App, span: Span): Promise<Comparison[]> {
  // Percentiles cannot be combined, so the span must be one step.
  const [current, before] = await Promise.all([
    read(app, span, Number.POSITIVE_INFINITY),
    read(app, dayBefore(span), Number.POSITIVE_INFINITY),
  ]);
  const all = new Map<string, Comparison>();
  for (const [side, rows] of Object.entries({ current, before })) {
    for (const row of rows) {
      const key = `${row.kind} ${row.name}`;
      all.set(key, { ...all.get(key), kind: row.kind, name: row.name, [side]: row });
    }
  }
  return [...all.values()].sort((one, other) => (other.current?.p99Ms ?? -1) - (one.current?.p99Ms ?? -1));
}

/** The percentile that has clearly risen, if any. The median counts too, since one slow call can set the p99 of a quiet hour. */
export function slowdownOf({ name, current, before }: Comparison): Slowdown | undefined {
  if (current === undefined || before === undefined || name === OTHER) return undefined;
  return [
    { percentile: "p99", fromMs: before.p99Ms, toMs: current.p99Ms },
    { percentile: "median", fromMs: before.p50Ms, toMs: current.p50Ms },
  ].find(({ fromMs, toMs }) => toMs >= Math.max(fromMs * SLOWER.factor, fromMs + SLOWER.ms));
}

async function read(app: App, { from, to }: Range, stepMs: number, subject?: Subject): Promise<ActivityRow[]> {
  // A virtual clock may start in 1970.
  if (to <= 0) return [];
  return app.activity({ from: new Date(Math.max(0, from)), to: new Date(to), stepMs, ...subject, ...READ });
}

function startsOf({ from, to, stepMs }: Span): number[] {
  return Array.from({ length: (to - from) / stepMs }, (_, index) => from + index * stepMs);
}

function floorTo(time: number, stepMs: number): number {
  return Math.floor(time / stepMs) * stepMs;
}
