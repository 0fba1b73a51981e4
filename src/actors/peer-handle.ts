import type { PeerId } from "../raft/message.ts";
import type { Proposed, ProposeOptions, QueryOptions } from "./client/call-options.ts";
import type { PeerStatus } from "./shared/status-table.ts";

/** One peer of the cluster. The object stays the same when the peer's thread is started again. */
export class Peer {
  readonly id: PeerId;
  readonly #supervisor: Internals;

  /** @internal */
  constructor(id: PeerId, supervisor: Internals) {
    this.id = id;
    this.#supervisor = supervisor;
  }

  /**
   * Proposes a command to this peer only.
   * @throws RaftError `ERR_NOT_LEADER` if it is not the leader. Then nothing was appended, and the error's `leader` is
   * the peer that it follows.
   */
  propose<Result = unknown>(command: unknown, options?: ProposeOptions): Promise<Proposed<Result>> {
    return this.#supervisor.propose(command, options, this.id) as Promise<Proposed<Result>>;
  }

  /**
   * Asks this peer only. For a linearizable query, a follower asks its leader for the commit index, applies the log up
   * to there, and answers from its own state.
   * @throws RaftError `ERR_NOT_LEADER` if it knows no leader, or lost it meanwhile.
   */
  query<Answer = unknown>(query: unknown, options: QueryOptions = {}): Promise<Answer> {
    return this.#supervisor.query(query, options, this.id) as Promise<Answer>;
  }

  /** The peer's last report of itself, and the state of its thread. It is there for a busy, paused or dead peer too. */
  async status(): Promise<PeerStatus> {
    return this.#supervisor.status(this.id);
  }

  /**
   * Kills the peer's thread. Resolves when it does nothing any more. The option `restart` says whether and when it is
   * started again.
   */
  crash(): Promise<void> {
    return this.#supervisor.control("crash", this.id);
  }

  /** Closes the peer's store and ends its thread. The peer stays down until `start()`. */
  stop(): Promise<void> {
    return this.#supervisor.control("stopPeer", this.id);
  }

  /** Starts a peer that is down or was given up. Resolves when it takes part in the cluster again. */
  start(): Promise<void> {
    return this.#supervisor.control("startPeer", this.id);
  }

  /** Makes the peer's thread stand still: it sends nothing, and the messages to it wait. Resolves when it does. */
  pause(): Promise<void> {
    return this.#supervisor.control("pause", this.id);
  }

  /** Lets a paused peer continue. It then reads all messages that waited. */
  resume(): Promise<void> {
    return this.#supervisor.control("resume", this.id);
  }

  /**
   * Makes the peer take a snapshot and compact its log. Resolves with the index of the last entry that the snapshot
   * covers, when the snapshot is on disk. If nothing was applied since the last snapshot, that one stays.
   * @throws RaftError `ERR_PEER_DOWN`, or `ERR_MACHINE_THREW` if the state machine threw.
   */
  snapshot(): Promise<number> {
    return this.#supervisor.snapshot(this.id);
  }
}

/** What a `Peer` needs from its supervisor. */
export interface Internals {
  propose(command: unknown, options: ProposeOptions | undefined, to: PeerId | undefined): Promise<Proposed>;
  query(query: unknown, options: QueryOptions, to: PeerId | undefined): Promise<unknown>;
  status(id: PeerId): PeerStatus;
  control(name: "crash" | "stopPeer" | "startPeer" | "pause" | "resume", id: PeerId): Promise<void>;
  snapshot(id: PeerId): Promise<number>;
}
