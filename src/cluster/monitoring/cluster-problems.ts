import { counted, formatBytes, formatDuration } from "../../base/quantities.ts";
import type { ArchiveCondition, ClusterCondition, DiskSpace } from "./cluster-condition.ts";
import { type HealthProblem, warning } from "./health-report.ts";
import { RECENT_MS } from "./incidents.ts";
import { LAG_MS } from "./lag-tracker.ts";
import { REPLAY_ADVICE } from "./replay-tracker.ts";

/** A start, a deploy or a crash causes fewer recent elections than this. */
const MANY_ELECTIONS = 6;
/** With fewer directories, no placement survives the loss of each one. */
const MIN_DIRECTORIES = 3;
const MIN_FREE_BYTES = 2 ** 30;
/** By how much the archive may lag beyond its interval, unless `overdueMs` is less. */
const MAX_LAG_MS = 60_000;

/** The problems of the peers, their disks and the archive. Whether calls fail is found by making one, so all are warnings. */
export function* clusterProblems(cluster: ClusterCondition, overdueMs: number): Generator<HealthProblem> {
  yield* cluster.isHost ? hostProblems(cluster) : peerProblems(cluster);
  for (const id of cluster.lagging ?? []) {
    const advice =
      "It is not catching up. Look for a slow disk, a busy CPU, or a slow apply or restore, or write less.";
    yield warning("peer-lagging", `The peer ${id} is more than ${formatDuration(LAG_MS)} behind`, advice);
  }
  yield* replayProblems(cluster);
  for (const { peers, cause } of cluster.differences) {
    const message = `The peers ${peers.join(" and ")} have got different results for the same commands`;
    const advice =
      "Their states may differ. Find the mistake with simulate, and deploy the fix. Then compare the peers with local " +
      "queries, hand the leadership to one whose state is right, and replace those that differ from it.";
    yield warning("results-differ", message, withCause(advice, cause));
  }
  for (const [id, cause] of cluster.failedSnapshots) {
    const message = `The latest snapshot of the ${cluster.isHost ? "host" : "peer"} ${id} has failed`;
    // The cause is a text, since it may come from another process.
    const isRefused = cluster.isHost && cause.includes("--max-request-bytes");
    const why = isRefused ? ", since etcd's --max-request-bytes is too low" : "";
    const fix = isRefused ? "Raise it on every member of etcd" : "Fix the state machine's snapshot()";
    const advice = `${fix}. Until one succeeds, the log grows, and so does each replay.`;
    yield warning("snapshot-failed", message + why, withCause(advice, cause));
  }
  yield* replacementProblems(cluster);
  yield* placementProblems(cluster);
  if (cluster.recentElections >= MANY_ELECTIONS) {
    const message = `The peers have elected a leader ${cluster.recentElections} times in ${formatDuration(RECENT_MS)}`;
    const advice = "Calls pause during an election. Look for crashes in the log, and for a busy CPU or a slow disk.";
    yield warning("elections", message, advice);
  }
  yield* diskProblems(cluster.disks ?? []);
  if (cluster.archive !== undefined) yield* archiveProblems(cluster.archive, Math.min(overdueMs, MAX_LAG_MS));
}

function* hostProblems({ failures }: ClusterCondition): Generator<HealthProblem> {
  for (const [id, cause] of failures) {
    const advice = "Fix the cause, and restart the app if the replica does not return. Its data is in etcd.";
    yield warning("peer-down", `The replica of the host ${id} is down`, withCause(advice, cause));
  }
}

function* peerProblems({ peers, failures, failedRepairs, findings }: ClusterCondition): Generator<HealthProblem> {
  const known = peers ?? [...failures.keys()].map((id) => ({ id, state: "down", isLearner: false }));
  for (const { id, state, isLearner } of known) {
    // A learner is down while it starts, as in every purge and repair.
    if (state === "up" || (isLearner && state === "down" && !failures.has(id))) continue;
    const message = `The peer ${id} is ${state === "given-up" ? "down, and is no longer restarted" : state}`;
    const remedy =
      state === "paused"
        ? "Call its resume()."
        : "Fix the cause. If the peer does not return then, call its start() or restart the app. Replace a damaged peer.";
    yield warning("peer-down", message, withCause(`Calls need a majority of the peers. ${remedy}`, failures.get(id)));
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

function* replayProblems({ replays = [] }: ClusterCondition): Generator<HealthProblem> {
  for (const { id, lastApplied, end } of replays) {
    const message = `The peer ${id} is replaying its log, and is at entry ${lastApplied} of ${end}`;
    yield warning("peer-replaying", message, REPLAY_ADVICE);
  }
}

function* replacementProblems({ unfinished = [], voters = [] }: ClusterCondition): Generator<HealthProblem> {
  for (const { peer, successor, isAmbiguous } of unfinished) {
    const message = `The replacement of the peer ${peer} by ${successor} ${isAmbiguous ? "may be" : "is"} unfinished`;
    const advice = isAmbiguous
      ? "An earlier version of flotilla began it, and did not record whether it is still wanted. " +
        `If it is, call removePeer("${peer}"). To keep both peers, call resize(${voters.length}).`
      : `It finishes once ${successor} is up and has caught up, and any archive of this directory is in use and ` +
        `up to date. If ${successor} is lost, choose another successor with replacePeer("${peer}", { directory }).`;
    yield warning("replacement-unfinished", message, advice);
  }
}

/** Warns if a majority depends on one directory. The advice is one step, and repeating it ends the warning. */
function* placementProblems({ voters = [], directories = [], unfinished }: ClusterCondition): Generator<HealthProblem> {
  const paths = [...new Set([...directories, ...voters.map(({ directory }) => directory)])];
  if (paths.length < MIN_DIRECTORIES) return;
  const votersIn = (path: string) => voters.filter(({ directory }) => directory === path).map(({ id }) => id);
  paths.sort((one, other) => votersIn(other).length - votersIn(one).length);
  const fullest = paths[0] as string;
  const atRisk = votersIn(fullest);
  const tolerated = Math.floor((voters.length - 1) / 2);
  if (atRisk.length <= tolerated) return;
  const target = `{ directory: ${JSON.stringify(paths.at(-1))} }`;
  // No move helps one or two voters, or four in three directories.
  const canSpread = voters.length <= tolerated * paths.length;
  const step = canSpread
    ? `Move a voter with replacePeer("${atRisk.at(-1)}", ${target})`
    : `Add a voter with addPeer(${target})`;
  const advice = unfinished?.length
    ? "Settle the unfinished replacement first, and check again."
    : `${step}, and check again. If that disk is gone, name an empty directory on a new one.`;
  const share = `${atRisk.length} of ${counted(voters.length, "voter")}`;
  yield warning("placement", `The loss of ${fullest} would stop the cluster, since it holds ${share}`, advice);
}

function* diskProblems(disks: readonly DiskSpace[]): Generator<HealthProblem> {
  for (const { device, directory, freeBytes } of new Map(disks.map((disk) => [disk.device, disk])).values()) {
    const storeBytes = disks.reduce((sum, disk) => sum + (disk.device === device ? disk.storeBytes : 0), 0);
    const wanted = Math.max(MIN_FREE_BYTES, 2 * storeBytes);
    if (freeBytes >= wanted) continue;
    const advice = `Keep ${formatBytes(wanted)} free, since snapshots, repairs and purges need room. Delete other files, or enlarge the disk.`;
    yield warning("disk-low", `The disk of ${directory} has only ${formatBytes(freeBytes)} of free space`, advice);
  }
}

function* archiveProblems(archive: ArchiveCondition, maxLagMs: number): Generator<HealthProblem> {
  const { lagMs, everyMs, failure, upkeepFailure } = archive;
  const advice = withCause(
    "Calls that the archive lacks would be lost with this machine. Check that it can be reached and written to.",
    failure,
  );
  if (lagMs > everyMs + maxLagMs)
    yield warning("archive-lag", `The archive is ${formatDuration(lagMs)} behind`, advice);
  else if (failure !== undefined)
    yield warning("archive-failed", "The latest attempt to use the archive has failed", advice);
  else if (upkeepFailure !== undefined) {
    const effect = withCause("Calls are still archived, but erased data may outlast its retention.", upkeepFailure);
    yield warning("archive-failed", "The archive's old files cannot be deleted or checked", effect);
  }
}

function withCause(advice: string, cause: string | undefined): string {
  return cause === undefined ? advice : `${advice} The cause: ${cause}`;
}
