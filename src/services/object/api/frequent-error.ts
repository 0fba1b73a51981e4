import { QUEUE_MARK } from "../common/object-names.ts";
import { ask } from "../executor/store-reads.ts";
import { type Outage, RECENT_MS } from "../health/outages.ts";
import type { Served } from "../serving/serve.ts";
import type { Query } from "../store/protocol.ts";
import type { WorkCount, WorkFilter } from "../store/work/work-protocol.ts";
import type { Limits } from "./work-scans.ts";

/** A scan ends after this many steps, or once it has seen this many errors. A health check must not grow with the work. */
const MAX_STEPS = 8;
const SAMPLE = 1_000;

/** How many tasks, timers or calls have an error of each group. */
type Counts = Map<string, number>;

/**
 * The group of errors that most of an outage's tasks, timers or calls have. This process has seen only its own attempts, and the
 * store has only the work that remains. So each gives a lower bound, and the highest one decides.
 * @param source see `findOutages`.
 */
export async function frequentError(served: Served, source: string, { method, since }: Outage, limits: Limits) {
  const from = Math.min(since, served.backend.clock.wall() - RECENT_MS);
  const filter = { kind: source.startsWith(QUEUE_MARK) ? "task" : "timer", class: source, from } as const;
  const states = method === undefined ? (["retrying", "failed"] as const) : [];
  const counts: Counts = new Map();
  for (const state of states) await addStored(served, { ...filter, state }, counts, limits);
  const own = (await served.activity?.errorsOf(source, limits))?.filter(({ isFault, at }) => isFault && at >= from);
  for (const { group, items } of own ?? []) counts.set(group, Math.max(counts.get(group) ?? 0, items));
  return [...counts].sort(([, one], [, other]) => other - one)[0]?.[0];
}

async function addStored(served: Served, filter: WorkFilter, counts: Counts, limits: Limits) {
  let from: string | undefined = "";
  for (let step = 0, seen = 0; step < MAX_STEPS && seen < SAMPLE && from !== undefined; step++) {
    const query: Query = { ask: "count work", filter, from, now: served.backend.clock.wall(), details: true };
    const { details, waiting, failed, next }: WorkCount = await ask<WorkCount>(served.session, query, limits);
    for (const { group, count } of details?.errorGroups ?? []) counts.set(group, (counts.get(group) ?? 0) + count);
    seen += waiting + failed;
    from = next;
  }
}
