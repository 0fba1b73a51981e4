import { RaftError, type Warn } from "../../../base/errors/errors.ts";
import { stopWarning } from "../../../cluster/deploy/stop-warning.ts";
import type { PeerId } from "../../../raft/message.ts";
import { MAY_BE_REPEATED, type Operation } from "../operation.ts";
import { SNAPSHOTTING } from "./cluster-snapshot.ts";
import { type LinkedCluster, StopSnapshot } from "./stop-snapshot.ts";

// The sequences of a stop, and of a start under the faults of a test. Threads, the simulated cluster and the
// simulator all run them. The decisions are those of cluster/deploy.

/** Runs a procedure as an operation with this name. */
type Operate = (name: string, procedure: (operation: Operation) => Promise<void>) => Promise<void>;

/** What {@link stopCluster} needs of a cluster. */
export interface StoppingCluster extends LinkedCluster {
  /** Makes the leaders admit no more commands. @returns whether a snapshot is due; see `takesStopSnapshot`. */
  readonly closeIntake: () => boolean;
  /** Wakes the peers for the snapshot, which must get their events from now on. */
  readonly prepare: (snapshot: Pick<StopSnapshot, "take">) => void;
  readonly operate: Operate;
  /** Sends the snapshot of the entry at `index` to the archive, if there is one. */
  readonly archive?: (operation: Operation, index: number) => Promise<void> | undefined;
  readonly warn: Warn;
  /** Ends all peers. Unless it is a kill, they first write back what they have. */
  readonly endPeers: (isKill: boolean) => Promise<void> | void;
}

/** Stops a cluster. A clean stop first takes the snapshot that is due. If that fails, it warns and goes on. */
export async function stopCluster(cluster: StoppingCluster, isKill = false): Promise<void> {
  if (!isKill && cluster.closeIntake()) await cluster.operate(SNAPSHOTTING, (it) => takeSnapshot(it, cluster));
  await cluster.endPeers(isKill);
}

async function takeSnapshot(operation: Operation, cluster: StoppingCluster): Promise<void> {
  try {
    await snapshotForStop(operation, cluster);
  } catch (error) {
    const cause = error as RaftError;
    cluster.warn(new RaftError(cause.code, stopWarning(cause.message.replace(MAY_BE_REPEATED, "")), { cause }));
  }
}

/** Takes the snapshot of a clean stop, and sends it to the archive. @throws RaftError as `StopSnapshot.run` does. */
export async function snapshotForStop(
  operation: Operation,
  cluster: Omit<StoppingCluster, "closeIntake" | "warn">,
): Promise<void> {
  const snapshot = new StopSnapshot(cluster);
  cluster.prepare(snapshot);
  const index = await snapshot.run(operation);
  await cluster.archive?.(operation, index);
}

/** What {@link startCluster} needs of a cluster. */
export interface StartingCluster extends Pick<StoppingCluster, "operate" | "progressOf"> {
  readonly ids: () => readonly PeerId[];
  /** Starts all peers. Settles as `FirstStart.settled` does. */
  readonly startPeers: () => Promise<void>;
  /** Whether a peer is starting, and no injected fault keeps it from the leader that its migration needs. */
  readonly isAwaited: (id: PeerId) => boolean;
  /** Ends the peers of a start that has failed. */
  readonly abort: () => Promise<void>;
}

/**
 * Starts a stopped cluster under the faults that were injected earlier. It waits for a majority, and then for the peers
 * that can follow. If it rejects, all peers have stopped.
 * @throws RaftError that of the start, or `ERR_TIMEOUT` if faults keep a majority from migrating.
 */
export async function startCluster(cluster: StartingCluster): Promise<void> {
  try {
    await cluster.operate("the deploy", (operation) => awaitMajority(operation, cluster));
  } catch (error) {
    await cluster.abort();
    throw error;
  }
  await outwait(cluster, cluster.ids);
}

async function awaitMajority(operation: Operation, cluster: StartingCluster): Promise<void> {
  const awaited = "a majority of the voters to start, which faults on their links may prevent";
  let isOver = false;
  const started = cluster.startPeers().finally(() => {
    isOver = true;
  });
  const progress = () => progressOf(cluster, cluster.ids());
  await Promise.all([started, operation.until(() => (isOver ? undefined : awaited), progress)]);
}

/** Waits while any of these peers is awaited, and they make progress. It never rejects. */
export async function outwait(cluster: StartingCluster, ids: () => readonly PeerId[]): Promise<void> {
  const starting = () => ids().filter(cluster.isAwaited);
  const progress = () => progressOf(cluster, starting());
  await cluster.operate("the start", (operation) => operation.until(() => starting()[0], progress)).catch(() => {});
}

function progressOf(cluster: StartingCluster, ids: readonly PeerId[]): number {
  return ids.reduce((sum, id) => sum + cluster.progressOf(id), 0);
}
