import type { Supervisor } from "../../actors/app/supervisor.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import type { Moment } from "./frame.ts";
import { Moments } from "./moments.ts";

/** How many of the latest moments are kept. */
const MAX_MOMENTS = 20_000;

/**
 * Records a cluster until it stops. Resolves with its moments in chronological order, timed in milliseconds from the
 * call.
 */
export async function recordMoments(cluster: Pick<Supervisor, "events">): Promise<Moment[]> {
  const began = monotonicNow();
  const moments = new Moments();
  let recorded: Moment[] = [];
  for await (const event of cluster.events({ maxUnread: Number.POSITIVE_INFINITY, trace: true })) {
    moments.add(event, monotonicNow());
    for (const moment of moments.take()) recorded.push({ ...moment, at: moment.at - began });
    if (recorded.length > 2 * MAX_MOMENTS) recorded = recorded.slice(-MAX_MOMENTS);
  }
  return recorded.slice(-MAX_MOMENTS).sort((one, other) => one.at - other.at);
}
