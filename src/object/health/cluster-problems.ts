import type { ArchiveCondition, ClusterCondition, DiskSpace } from "../../monitoring/cluster-condition.ts";
import { RECENT_MS } from "../../monitoring/incidents.ts";
import { durationOf, sizeOf } from "./quantities.ts";
import { type HealthProblem, warning } from "./report.ts";

/** A start, a deploy or a crash causes fewer recent elections than this. */
const MANY_ELECTIONS = 6;
const MIN_FREE_BYTES = 2 ** 30;
/** By how much the archive may lag beyond its interval, unless `overdueMs` is less. */
const MAX_LAG_MS = 60_000;

/** The problems of the peers, their disks and the archive. Whether calls fail is found by making one, so all are warnings. */
export function* clusterProblems(cluster: ClusterCondition, overdueMs: number): Generator<HealthProblem> {
  yield* peerProblems(cluster);
  if (cluster.recentElections >= MANY_ELECTIONS) {
    const message = `The peers have elected a leader ${cluster.recentElections} times in ${durationOf(RECENT_MS)}`;
    yield warning(
      "elections",
      message,
      "Calls pause during an election. Look for crashes in the log, and for a busy CPU or a slow disk.",
    );
  }
  yield* diskProblems(cluster.disks ?? []);
  if (cluster.archive !== undefined) yield* archiveProblems(cluster.archive, Math.min(overdueMs, MAX_LAG_MS));
}

function* peerProblems({ peers, failures, failedRepairs, findings }: ClusterCondition): Generator<HealthProblem> {
  const known = peers ?? [...failures.keys()].map((id) => ({ id, state: "down", isLearner: false }));
  for (const { id, state, isLearner } of known) {
    // A learner is down while it starts, as in every purge and repair.
    if (state === "up" || (isLearner && state === "down" && !failures.has(id))) continue;
    const message = `The peer ${id} is ${state === "given-up" ? "down, and is no longer restarted" : state}`;
    const advice = "Calls need a majority of the peers. Fix the cause and restart the app, or replace a damaged peer.";
    yield warning("peer-down", message, withCause(advice, failures.get(id)));
  }
  for (const [id, cause] of failedRepairs) {
    const advice = "It is retried, and succeeds once you have fixed the cause.";
    yield warning("repair-failed", `The repair of the peer ${id} has failed`, withCause(advice, cause));
  }
  for (const [id, cause] of findings) {
    const advice = "Take a backup, and examine the stores with flotilla inspect.";
    yield warning("peer-damaged", `The data of the peer ${id} has failed a check`, withCause(advice, cause));
  }
}

function* diskProblems(disks: readonly DiskSpace[]): Generator<HealthProblem> {
  for (const { device, directory, freeBytes } of new Map(disks.map((disk) => [disk.device, disk])).values()) {
    const storeBytes = disks.reduce((sum, disk) => sum + (disk.device === device ? disk.storeBytes : 0), 0);
    const wanted = Math.max(MIN_FREE_BYTES, 2 * storeBytes);
    if (freeBytes >= wanted) continue;
    const advice = `Keep ${sizeOf(wanted)} free, since snapshots, repairs and purges need room. Delete other files, or enlarge the disk.`;
    yield warning("disk-low", `The disk of ${directory} has only ${sizeOf(freeBytes)} of free space`, advice);
  }
}

function* archiveProblems({ lagMs, everyMs, failure }: ArchiveCondition, maxLagMs: number): Generator<HealthProblem> {
  const advice = withCause(
    "Calls that the archive lacks would be lost with this machine. Check that it can be reached and written to.",
    failure,
  );
  if (lagMs > everyMs + maxLagMs) yield warning("archive-lag", `The archive is ${durationOf(lagMs)} behind`, advice);
  else if (failure !== undefined)
    yield warning("archive-failed", "The latest attempt to use the archive has failed", advice);
}

function withCause(advice: string, cause: string | undefined): string {
  return cause === undefined ? advice : `${advice} The cause: ${cause}`;
}
