import type { Metric } from "../../../cluster/monitoring/metrics.ts";
import { activityMetrics } from "../activity/metrics.ts";
import { queueIn, SINGLETON } from "../common/object-names.ts";
import { fetchBacklog } from "../executor/store-reads.ts";
import type { Served } from "../serving/serve.ts";
import type { Backlog } from "../store/protocol.ts";
import { MAX_COUNTED_TIMERS } from "../store/work/timers.ts";
import { Migration } from "./migration.ts";

/** This process's counters, and the backlogs in the store. The backlogs are omitted if no replica answers. */
export async function objectMetrics(served: Served): Promise<Metric[]> {
  const { session, backend, tally: current } = served;
  const tally = current();
  const calls = (["ok", "failed"] as const).map((outcome) => ({ labels: { outcome }, value: tally[outcome] }));
  const counted = [
    metric("flotilla_object_calls_total", "The calls that have settled.", calls),
    metric(
      "flotilla_object_conflicts_total",
      "The commits that lost to another process's, or found a unique key taken.",
      tally.conflicts,
    ),
    metric("flotilla_object_loads_total", "The objects that were read into the cache.", tally.loads),
    metric("flotilla_object_evictions_total", "The objects that were evicted from the cache.", tally.evictions),
    ...(served.activity === undefined ? [] : activityMetrics(served.activity.meter)),
  ];
  const backlog = await fetchBacklog(session).catch(() => undefined);
  if (backlog === undefined) return counted;
  const { queues, consumers, failedTimers, nextDue } = backlog;
  const ageOf = (due: number | null) => (due === null ? 0 : Math.max(0, backend.clock.wall() - due) / 1_000);
  const byQueue = (read: (queue: Backlog["queues"][number]) => number) =>
    queues.map((queue) => ({ labels: { queue: queueIn(queue.object) }, value: read(queue) }));
  const pending = byQueue((queue) => queue.pending);
  const failed = byQueue((queue) => queue.failed);
  const ages = byQueue((queue) => ageOf(queue.nextDue));
  const lags = consumers.map(([consumer, value]) => ({ labels: { consumer }, value }));
  return [
    ...counted,
    metric(
      "flotilla_timer_lateness_seconds",
      "For how long the most overdue timer has been due, counted from when it was first due.",
      ageOf(nextDue),
    ),
    metric(
      "flotilla_timers_failed",
      `The timers that have failed for good, up to ${MAX_COUNTED_TIMERS}.`,
      failedTimers,
    ),
    metric("flotilla_tasks_pending", "The tasks that are waiting, delayed or running.", pending),
    metric("flotilla_tasks_failed", "The tasks that have failed for good.", failed),
    metric(
      "flotilla_task_age_seconds",
      "For how long the most overdue task has been due, counted from when it was first due.",
      ages,
    ),
    metric("flotilla_consumer_lag", "The events after the consumer's position.", lags),
    metric(
      "flotilla_class_unmigrated",
      "1 while objects of the class may await their migration, or a later release.",
      await unmigratedOf(served),
    ),
  ];
}

/** Omits a class if the store does not tell. */
async function unmigratedOf(served: Served) {
  const valuesOf = async (name: string) => {
    const isPending = await new Migration(served, name).isPending({ consistency: "local" }).catch(() => undefined);
    return isPending === undefined ? [] : [{ labels: { class: name }, value: Number(isPending) }];
  };
  return (await Promise.all([...served.descriptions.keys()].filter((name) => name !== SINGLETON).map(valuesOf))).flat();
}

/** The end of its name gives its kind and unit, as in Prometheus. A number is a value without labels. */
function metric(
  name: string,
  help: string,
  values: number | { labels: Record<string, string>; value: number }[],
): Metric {
  const kind = name.endsWith("_total") ? "counter" : "gauge";
  const unit = name.endsWith("_seconds") ? "seconds" : "1";
  return { kind, name, help, unit, values: typeof values === "number" ? [{ labels: {}, value: values }] : values };
}
