import { callSource } from "../executor/call-failure.ts";
import type { Activity, Limits } from "./activity.ts";
import { percentileOf } from "./durations.ts";
import { type Counts, pairsOf } from "./meter.ts";
import type { ActivityRow } from "./rows.ts";

const MAX_ERRORS = 10;

/** What this process remembers of the last hour's calls of a method. Durations are absent without any call. */
export interface RecentCalls {
  /** How long the callers have waited. That includes other methods' calls, and the commit. */
  readonly waited: Pick<ActivityRow, "p50Ms" | "p99Ms"> | undefined;
  /** How long the method itself has run, with the methods that it has called. */
  readonly ran: Pick<ActivityRow, "p50Ms" | "p99Ms"> | undefined;
  /**
   * The ten most frequent groups of errors, each with its latest text and time. `isFault` is true for a bug, and for flotilla's
   * refusal of the code or the data. Each erasure or purge empties the list.
   */
  readonly errors: readonly { text: string; at: Date; count: number; isFault: boolean }[];
}

/** Implements `ObjectHandle.recentCalls`. @param now on the wall clock. */
export async function readRecentCalls(activity: Activity, name: string, limits: Limits, now: number) {
  const seen = (await activity.errorsOf(callSource(name), limits)).slice(0, MAX_ERRORS);
  const minutes = activity.meter.callsOf(name, now);
  return {
    waited: percentilesOf(minutes.map(({ counts }) => counts)),
    ran: percentilesOf(minutes.map(({ runs }) => runs)),
    errors: seen.map(({ text, at, count, isFault }) => ({ text, at: new Date(at), count, isFault })),
  } satisfies RecentCalls;
}

function percentilesOf(all: readonly Counts[]): RecentCalls["ran"] {
  const [pairs, count] = [pairsOf(all), all.reduce((sum, one) => sum + one.count, 0)];
  return count === 0 ? undefined : { p50Ms: percentileOf(pairs, count, 0.5), p99Ms: percentileOf(pairs, count, 0.99) };
}
