import { RaftError } from "../../../base/errors/errors.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { Settings } from "../../../cluster/options/settings.ts";
import type { PeerId } from "../../../raft/message.ts";
import { isQuorum } from "../../../raft/quorum.ts";
import { type Operation, stallMsOf } from "../operation.ts";
import { awaitApplied, type SnapshottedCluster, snapshotCluster } from "./cluster-snapshot.ts";

/** The wait without progress outlasts this many election timeouts. */
const STALL_ELECTIONS = 10;
/** It also has this much room for a slow disk, and for the watchdog to name a call that hangs. */
const SLACK_MS = 3_000;

/** How long the snapshot is awaited without progress. A call of the state machine shows none until it returns. */
export function stopStallMs({ stuckMs, electionMs }: Pick<Settings, "stuckMs" | "electionMs">): number {
  if (stuckMs === 0) return stallMsOf(electionMs);
  return Math.max(stuckMs, STALL_ELECTIONS * electionMs[1]) + SLACK_MS;
}

/** What a {@link StopSnapshot} needs of a cluster, on threads or simulated. */
export interface LinkedCluster extends SnapshottedCluster {
  readonly voters: () => readonly PeerId[];
  /** Whether the injected faults let messages through from one peer to another. */
  readonly reaches: (from: PeerId, to: PeerId) => boolean;
}

/** Takes a snapshot on the members that are up or starting, and can reach a leader. No other peer is awaited. */
export class StopSnapshot {
  readonly #cluster: LinkedCluster;
  /** The peers that have failed meanwhile, each with the reason. A restart would probably fail in the same way. */
  readonly #failed = new Map<PeerId, string>();

  constructor(cluster: LinkedCluster) {
    this.#cluster = cluster;
  }

  take(event: EventData): void {
    if (event.type !== "crash" && event.type !== "wedged" && event.type !== "restart") return;
    if (event.error !== undefined) this.#failed.set(event.peer, event.error.message);
  }

  /**
   * Call it once the leaders admit no more commands.
   * @returns the last index that the snapshots cover.
   * @throws RaftError `ERR_PEER_DOWN` if no leader can be elected, and as `snapshotCluster` does.
   */
  run(operation: Operation): Promise<number> {
    return snapshotCluster(operation, { ...this.#cluster, members: () => this.#awaited() });
  }

  /** Waits until those members have applied the whole log. @throws RaftError as {@link run} does. */
  awaitApplied(operation: Operation): Promise<void> {
    return awaitApplied(operation, { ...this.#cluster, members: () => this.#awaited() });
  }

  #awaited(): PeerId[] {
    const { members, voters, leadership, reaches } = this.#cluster;
    const running = members().filter((id) => leadership.isAvailable(id) && !this.#failed.has(id));
    const areLinked = (one: PeerId, other: PeerId) => one === other || (reaches(one, other) && reaches(other, one));
    const canLead = (id: PeerId) => isQuorum(voters(), (voter) => running.includes(voter) && areLinked(id, voter));
    const electable = running.filter((id) => voters().includes(id) && canLead(id));
    if (electable.length === 0) throw this.#noMajority(running);
    return running.filter((id) => electable.some((leader) => areLinked(id, leader)));
  }

  #noMajority(running: readonly PeerId[]): RaftError {
    const missing = this.#cluster.voters().filter((id) => !running.includes(id));
    const [reason] = this.#failed.values();
    const detail = reason ?? (missing.length > 0 ? `not running: ${missing.join(", ")}` : "faults block the links");
    return new RaftError("ERR_PEER_DOWN", `no majority of the voters is up and connected (${detail})`);
  }
}
