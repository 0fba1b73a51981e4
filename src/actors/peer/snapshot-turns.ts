import { membersOf } from "../../raft/configurations.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import type { PeerFields, Turn } from "../shared/status-table.ts";

/*
 * A peer applies nothing while it encodes a large `state`, though it still votes and acknowledges entries. So the periodic
 * snapshots of such a state take turns, and a leader first hands over to a peer that needs none (dissertation 5.1.2).
 *
 * Invariant: the turns only delay snapshots, and by a bounded amount; see `reasonToWait`. They are advisory, so two peers
 * that begin at the same instant both go on. The turn of a peer that is not up counts for nothing.
 */

/** Commands wait during a handover. After this many for one snapshot, the leader takes it itself. */
const MAX_HANDOVERS = 3;

/** What another peer has published. */
export interface TurnReport extends Pick<PeerFields, "commitIndex" | "lastApplied" | "snapshotIndex"> {
  readonly turn: Turn;
}

/** The memory in which the peers of one process see each other's turns. */
export interface TurnBoard {
  /** Publishes this peer's turn. */
  publish(turn: Turn): void;
  /** Undefined unless that peer is up. */
  reportOf(peer: PeerId): TurnReport | undefined;
}

/** What a large snapshot may have to wait for. */
export interface TurnFacts {
  /** Whether this peer leads, and another voter may yet take over. */
  readonly mayHandOver: boolean;
  /** Whether another peer encodes its state. */
  readonly isTaken: boolean;
}

type TurnRaft = Pick<
  Raft,
  "role" | "commitIndex" | "configuration" | "transferTarget" | "isCaughtUp" | "transferLeadership"
>;

/** One peer's part in the turns. */
export class SnapshotTurns {
  readonly #id: PeerId;
  readonly #raft: TurnRaft;
  readonly #board: TurnBoard | undefined;
  #turn: Turn = "none";
  /** The commit index when the turn last changed. */
  #since = 0;
  #handovers = 0;
  #isTransferring = false;

  /** @param board undefined if this peer sees no other. */
  constructor(id: PeerId, raft: TurnRaft, board: TurnBoard | undefined) {
    this.#id = id;
    this.#raft = raft;
    this.#board = board;
    // This peer's last thread may have died in its turn.
    board?.publish("none");
  }

  /** Undefined unless this peer waits for its turn. */
  get facts(): TurnFacts | undefined {
    if (this.#turn !== "waiting") return undefined;
    const { role, configuration, transferTarget } = this.#raft;
    const hasAttempts = transferTarget !== undefined || this.#handovers < MAX_HANDOVERS;
    return {
      mayHandOver: role === "leader" && hasAttempts && this.#others(configuration.voters).length > 0,
      isTaken: this.#others(membersOf(configuration)).some(({ turn }) => turn === "encoding"),
    };
  }

  set(turn: Turn): void {
    if (turn === this.#turn) return;
    this.#turn = turn;
    this.#since = this.#raft.commitIndex;
    this.#handovers = 0;
    this.#board?.publish(turn);
  }

  /** Begins a transfer, if a successor is ready. @returns whether it did. */
  handOver(now: number): boolean {
    // The commands that waited for a failed transfer get one iteration before the next.
    const wasTransferring = this.#isTransferring;
    this.#isTransferring = this.#raft.transferTarget !== undefined;
    if (this.#isTransferring || wasTransferring) return false;
    // The report of a peer that is within a long command predates that command's commit.
    const isReady = ({ lastApplied, commitIndex }: TurnReport) => lastApplied >= Math.max(commitIndex, this.#since);
    const successor = this.#freeVoters(now).find(isReady);
    if (successor === undefined) return false;
    this.#handovers++;
    return this.#raft.transferLeadership(successor.id, now) === undefined;
  }

  /** The target of a transfer that names none. Undefined if Raft may choose, since no voter encodes or none is free. */
  defaultSuccessor(now: number): PeerId | undefined {
    const isTaken = this.#others(this.#raft.configuration.voters).some(({ turn }) => turn === "encoding");
    return isTaken ? this.#freeVoters(now)[0]?.id : undefined;
  }

  /** The voters that keep up and need no turn. The one with the latest snapshot is first, since it can lead the longest. */
  #freeVoters(now: number): (TurnReport & { readonly id: PeerId })[] {
    return this.#others(this.#raft.configuration.voters)
      .filter(({ id, turn }) => turn === "none" && this.#raft.isCaughtUp(id, now))
      .sort((one, other) => other.snapshotIndex - one.snapshotIndex);
  }

  /** The reports of those other peers that are up. */
  #others(peers: readonly PeerId[]): (TurnReport & { readonly id: PeerId })[] {
    return peers.flatMap((id) => {
      const report = id === this.#id ? undefined : this.#board?.reportOf(id);
      return report === undefined ? [] : { ...report, id };
    });
  }
}
