// What the clients have seen of the faults.
import type { Timeline, TimelinePoint } from "../harness/document.ts";
import type { Sample } from "../harness/figures.ts";
import type { EndedCall } from "./calls.ts";
import type { Episode } from "./schedule.ts";

/** A point of a timeline stands for the calls of this much time, which is about a pixel of its chart. */
const SLICE_MS = 25;

/** The figures of one fault, from the calls that ended during it or during the rest after it. */
export function figuresOf(episode: Episode, calls: readonly EndedCall[]): Sample["figures"] {
  const own = endedIn(episode, calls);
  const succeeded = own.filter(({ outcome }) => outcome === "ok");
  const failed = own.filter(({ outcome }) => outcome !== "ok");
  return {
    "without service ms": withoutServiceMs(episode, calls),
    "max ms": slowestOf(succeeded),
    failed: failed.length,
    // Every run has this figure, so that its median is over the same runs as that of "failed".
    "slowest failure ms": slowestOf(failed) ?? 0,
    "of unknown outcome": own.filter(({ outcome }) => outcome === "unknown").length,
  };
}

function slowestOf(calls: readonly EndedCall[]): number | undefined {
  return calls.length === 0 ? undefined : calls.reduce((most, call) => Math.max(most, latencyOf(call)), 0);
}

/** The longest time in which no call succeeded. */
function withoutServiceMs(episode: Episode, calls: readonly EndedCall[]): number {
  const successes = endedIn(episode, calls).flatMap(({ outcome, end }) => (outcome === "ok" ? [end] : []));
  let previous = episode.from;
  let longest = 0;
  for (const at of [...successes.sort((one, other) => one - other), episode.until]) {
    longest = Math.max(longest, at - previous);
    previous = at;
  }
  return longest;
}

function endedIn({ from, until }: Episode, calls: readonly EndedCall[]): EndedCall[] {
  return calls.filter(({ end }) => end >= from && end < until);
}

function latencyOf({ due, end }: EndedCall): number {
  return end - due;
}

/** The timeline of the calls that were due from `origin` on. */
export function timelineOf(origin: number, episodes: readonly Episode[], calls: readonly EndedCall[]): Timeline {
  const points = new Map<string, TimelinePoint>();
  for (const call of calls.filter(({ due }) => due >= origin)) {
    const { outcome } = call;
    const atMs = Math.floor((call.due - origin) / SLICE_MS) * SLICE_MS;
    const key = `${atMs} ${outcome}`;
    const { count = 0, maxMs = 0 } = points.get(key) ?? {};
    points.set(key, { atMs, outcome, count: count + 1, maxMs: Math.max(maxMs, latencyOf(call)) });
  }
  const faults = episodes.map((episode) => ({
    kind: episode.faultCase.fault,
    of: episode.faultCase.of,
    peer: episode.peer,
    fromMs: episode.from - origin,
    toMs: episode.to - origin,
    withoutServiceMs: withoutServiceMs(episode, calls),
  }));
  return { sliceMs: SLICE_MS, points: [...points.values()], faults };
}
