import { RaftError } from "../../../base/errors/errors.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { PeerStatus, StatusTable } from "../../shared/status-table.ts";
import type { Operation } from "../operation.ts";
import type { Leadership } from "../peers/leadership.ts";

/** The name of the operation, in its errors. */
export const SNAPSHOTTING = "taking a snapshot on every peer";

/** What {@link snapshotCluster} needs of a cluster, on threads or simulated. */
export interface SnapshottedCluster {
  /** The voters and learners. They may change meanwhile. */
  readonly members: () => readonly PeerId[];
  readonly statusTable: Pick<StatusTable, "status">;
  readonly leadership: Pick<Leadership, "leader" | "isAvailable" | "catchUpFollowers">;
  /** See `Peer.snapshot`. */
  readonly snapshot: (id: PeerId) => Promise<number>;
  /** A number that changes while a peer receives or applies entries, or receives, restores or writes a snapshot. */
  readonly progressOf: (id: PeerId) => number;
}

/**
 * Implements `Supervisor.snapshot`, and the snapshot of a stop.
 *
 * A command whose caller has given up may still have been on its way to the leader, so the procedure is repeated if a log
 * has grown meanwhile. It is repeated only once, since the log of a busy cluster always has.
 * @returns the last index that the snapshots of all members cover.
 */
export async function snapshotCluster(operation: Operation, cluster: SnapshottedCluster): Promise<number> {
  const snapshotLog = async () => snapshotMembers(operation, cluster, await committedLogEnd(operation, cluster));
  const covered = await snapshotLog();
  const hasGrown = cluster.members().some((id) => cluster.statusTable.status(id).lastIndex > covered);
  return hasGrown ? snapshotLog() : covered;
}

/** Waits until all members have applied the entries that a leader has now. */
export async function awaitApplied(operation: Operation, cluster: SnapshottedCluster): Promise<void> {
  const index = await committedLogEnd(operation, cluster);
  const lagging = () => laggingAt(index, statusesOf(cluster));
  const attempt = () => {
    const peers = lagging();
    return peers.length > 0 ? `${namesOf(peers)} to apply entry ${index}` : undefined;
  };
  await operation.wait(cluster.leadership.catchUpFollowers());
  await operation.until(attempt, () => progressOf(cluster, lagging()));
}

/**
 * Waits until a leader has committed the entries that it has now, and returns the last one's index.
 *
 * No member is in a later term, so that leader has every acknowledged command (§5.4). Its last entry is of its own term.
 * So a peer that has applied that entry has also dropped the uncommitted entries of earlier leaders (§5.3).
 */
async function committedLogEnd(operation: Operation, cluster: SnapshottedCluster): Promise<number> {
  let end = { term: -1, index: 0 };
  let progress = 0;
  const attempt = () => {
    const statuses = statusesOf(cluster);
    const id = cluster.leadership.leader;
    const leader = statuses.find((status) => status.id === id && status.role === "leader");
    if (leader === undefined) return `${namesOf(statuses)} to elect a leader`;
    const ahead = statuses.filter(({ currentTerm }) => currentTerm > leader.currentTerm);
    if (ahead.length > 0) return `${namesOf(ahead)} to reach the leader`;
    if (leader.currentTerm !== end.term) end = { term: leader.currentTerm, index: leader.lastIndex };
    if (leader.commitIndex >= end.index) return undefined;
    // The commit may depend on a follower that is catching up.
    const behind = statuses.filter(({ lastIndex }) => lastIndex < end.index);
    progress = progressOf(cluster, behind);
    return `${behind.length > 0 ? namesOf(behind) : leader.id} to commit entry ${end.index}`;
  };
  await operation.until(attempt, () => progress);
  return end.index;
}

/** Makes each member take a snapshot once it has applied the entry at `index`. @returns the last index that all cover. */
async function snapshotMembers(operation: Operation, cluster: SnapshottedCluster, index: number): Promise<number> {
  const answers = new Map<PeerId, number | RaftError>();
  const asked = new Set<PeerId>();
  const coveredBy = (id: PeerId) => {
    const answer = answers.get(id) ?? 0;
    if (typeof answer === "number") return answer;
    const { code, message, cause } = answer;
    throw new RaftError(code, `${SNAPSHOTTING} failed at ${id}: ${message}`, cause === undefined ? {} : { cause });
  };
  const ask = async (id: PeerId) => {
    asked.add(id);
    // A peer that has restarted since its last report answers with too low an index, and is asked again.
    answers.set(id, await cluster.snapshot(id).catch((error: RaftError) => error));
    asked.delete(id);
  };
  const unfinished = () => statusesOf(cluster).filter(({ id }) => coveredBy(id) < index);
  const attempt = () => {
    const peers = unfinished();
    const lagging = laggingAt(index, peers);
    // Peers whose replay differs never reach the entry. If they are a majority, no other peer may make that replay permanent.
    const ready = 2 * lagging.length < cluster.members().length ? peers.filter((peer) => !lagging.includes(peer)) : [];
    for (const { id } of ready) if (!asked.has(id)) void ask(id);
    if (lagging.length > 0) return `${namesOf(lagging)} to apply entry ${index}`;
    return peers.length > 0 ? `the snapshot of ${namesOf(peers)}` : undefined;
  };
  await operation.wait(cluster.leadership.catchUpFollowers());
  await operation.until(attempt, () => progressOf(cluster, unfinished()));
  return Math.max(index, Math.min(...cluster.members().map(coveredBy)));
}

/** @throws RaftError `ERR_PEER_DOWN` if a member is not running, and will not be without an operator. */
function statusesOf({ members, statusTable, leadership }: SnapshottedCluster): PeerStatus[] {
  const statuses = members().map((id) => statusTable.status(id));
  const down = statuses.filter(({ id, state }) => state !== "paused" && !leadership.isAvailable(id));
  if (down.length === 0) return statuses;
  const states = down.map(({ id, state }) => `${id} is ${state}`).join(" and ");
  throw new RaftError("ERR_PEER_DOWN", `${SNAPSHOTTING} failed: ${states}. Start, replace or remove such a peer first`);
}

/** The status of a peer that is down is that of its last thread. */
function laggingAt(index: number, peers: readonly PeerStatus[]): PeerStatus[] {
  return peers.filter(({ state, lastApplied }) => state === "down" || lastApplied < index);
}

function progressOf(cluster: SnapshottedCluster, peers: readonly PeerStatus[]): number {
  return peers.reduce((sum, { id }) => sum + cluster.progressOf(id), 0);
}

function namesOf(peers: readonly PeerStatus[]): string {
  return peers.map(({ id, state }) => (state === "up" ? id : `${id} (${state})`)).join(", ");
}
