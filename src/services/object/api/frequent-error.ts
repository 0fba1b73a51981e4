import { errorGroupOf } from "../common/error-group.ts";
import { QUEUE_MARK } from "../common/object-names.ts";
import { ask } from "../executor/store-reads.ts";
import { type Outage, RECENT_MS } from "../health/outages.ts";
import type { Served } from "../serving/serve.ts";
import type { Query } from "../store/protocol.ts";
import type { WorkCount, WorkFilter } from "../store/work/work-protocol.ts";
import type { Limits } from "./work-scans.ts";

/** How many steps of a scan may find no error. A health check must not grow with the work. */
const MAX_STEPS = 8;

/**
 * An error of the most frequent group, in this process's latest calls or attempts, or else in the first retrying or failed work.
 * @param source see `findOutages`.
 */
export async function frequentError(served: Served, source: string, { method }: Outage, limits: Limits) {
  const kind = source.startsWith(QUEUE_MARK) ? "task" : "timer";
  const faults = (await served.activity?.errorsOf(source, limits))?.filter(({ isFault }) => isFault) ?? [];
  const own = faults.find(({ at }) => at >= served.backend.clock.wall() - RECENT_MS) ?? faults[0];
  if (own !== undefined || method !== undefined) return own?.text;
  return (
    (await storedError(served, { kind, class: source, state: "retrying" }, limits)) ??
    (await storedError(served, { kind, class: source, state: "failed" }, limits))
  );
}

async function storedError({ session, backend }: Served, filter: WorkFilter, limits: Limits) {
  for (let step = 0, from: string | undefined = ""; step < MAX_STEPS && from !== undefined; step++) {
    const query: Query = { ask: "count work", filter, from, now: backend.clock.wall(), details: true };
    const { errors, details, next }: WorkCount = await ask<WorkCount>(session, query, limits);
    const group = details?.errorGroups[0]?.group;
    if (group !== undefined) return errors.find(({ error }) => errorGroupOf(error) === group)?.error ?? group;
    from = next;
  }
  return undefined;
}
