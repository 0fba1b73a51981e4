import type { Archiver } from "../../cluster/archive/writing/archiver.ts";
import { counter, gauge, type Metric } from "../../cluster/monitoring/metrics.ts";

/** The metrics that only a cluster with an archive has. */
export function archiveMetrics({ lagMs, failures, bytes }: Archiver["status"]): Metric[] {
  const only = (value: number) => [{ labels: {}, value }];
  return [
    gauge(
      "flotilla_archive_lag_seconds",
      "For how long committed commands have waited to be archived.",
      only(lagMs / 1_000),
      "seconds",
    ),
    counter("flotilla_archive_failures_total", "Attempts to use the archive that have failed.", only(failures)),
    counter("flotilla_archive_bytes_total", "Bytes that were written to the archive.", only(bytes), "bytes"),
  ];
}
