import type { Proposed, ProposeOptions, QueryOptions } from "../../cluster/client/call-options.ts";
import type { TypedCalls } from "../../cluster/client/typed-calls.ts";
import type { PeerId } from "../../raft/message.ts";
import type { PeerStatus } from "../shared/status-table.ts";

/**
 * One peer of the cluster. The object remains valid across restarts of the peer's thread. Once the supervisor has
 * stopped, the methods that control the thread reject with `ERR_STOPPED`. Once the peer has been removed, all methods
 * reject with `ERR_UNKNOWN_PEER`.
 *
 * Calls of `start`, `stop`, `pause`, `resume` and `crash` may overlap. The peer ends in the same state as if each had
 * been awaited.
 */
export class Peer {
  /** The peer's name; see `SupervisorOptions.peers`. */
  readonly id: PeerId;
  readonly #backend: PeerBackend;

  /** @internal */
  constructor(id: PeerId, backend: PeerBackend) {
    this.id = id;
    this.#backend = backend;
  }

  /**
   * Proposes a command to this peer only.
   * @throws RaftError `ERR_NOT_LEADER` if it is not the leader. In that case nothing was appended, and the error's
   * `leader` is the peer that it follows. Other errors are as for `Supervisor.propose`.
   */
  propose<Result = unknown>(command: unknown, options?: ProposeOptions): Promise<Proposed<Result>> {
    return this.#backend.propose(command, options, this.id) as Promise<Proposed<Result>>;
  }

  /**
   * Queries this peer only. For a linearizable query, a follower requests the commit index from its leader, applies the
   * log up to that index, and answers from its own state.
   * @throws RaftError `ERR_NOT_LEADER` if it knows no leader, or loses it during the query. Other errors are as for
   * `Supervisor.query`.
   */
  query<Answer = unknown>(query: unknown, options: QueryOptions = {}): Promise<Answer> {
    return this.#backend.query(query, options, this.id) as Promise<Answer>;
  }

  /** The peer's latest report and the state of its thread. Available even if the peer is busy, paused or dead. */
  async status(): Promise<PeerStatus> {
    return this.#backend.status(this.id);
  }

  /**
   * Terminates the peer's thread without closing its store, and resolves once the thread has exited. The `restart`
   * option determines whether and when it is restarted. It cancels a pending `start`, and otherwise does nothing if
   * the peer has no thread.
   * @throws RaftError `ERR_WEDGED` if the thread stays in native code for 10 seconds.
   */
  crash(): Promise<void> {
    return this.#backend.control("crash", this.id);
  }

  /**
   * Closes the peer's store and terminates its thread. The peer stays down until `start()`. A leader first hands
   * over to another voter, if the others are a majority without it.
   * @throws RaftError `ERR_WEDGED` if the thread stays in native code for 10 seconds.
   */
  stop(): Promise<void> {
    return this.#backend.control("stopPeer", this.id);
  }

  /**
   * Starts a peer that is `down` or `given-up`, and resets its crash count. Resolves once it takes part in the cluster,
   * immediately if it already does.
   * @throws RaftError the error that prevented the start, `ERR_PEER_DOWN` if the peer is stopped or crashed meanwhile,
   * or `ERR_WEDGED` if its previous thread cannot be terminated.
   */
  start(): Promise<void> {
    return this.#backend.control("startPeer", this.id);
  }

  /**
   * Suspends the peer's thread: it sends nothing, and messages to it queue up. Resolves once it is suspended, or
   * `resume` has withdrawn the request. A peer that is starting comes up first.
   * @throws RaftError `ERR_PEER_DOWN` if the peer is down, goes down meanwhile, or fails to start; or `ERR_WEDGED` if
   * it does not finish its current work within 10 seconds.
   */
  pause(): Promise<void> {
    return this.#backend.control("pause", this.id);
  }

  /** Resumes a paused peer, which then processes the queued messages. Does nothing if the peer is not paused. */
  resume(): Promise<void> {
    return this.#backend.control("resume", this.id);
  }

  /**
   * Makes the peer take a snapshot of all that it has applied, and compact its log. If nothing was applied since the
   * last snapshot, that one is kept. A follower may not have applied the latest commands yet; `Supervisor.snapshot` waits
   * for those.
   * @returns the index of the last entry that the snapshot covers, once the snapshot is on disk and `status` shows it.
   * @throws RaftError `ERR_PEER_DOWN`, or `ERR_MACHINE_THREW` if the state machine threw.
   */
  snapshot(): Promise<number> {
    return this.#backend.snapshot(this.id);
  }
}

/** A peer whose commands, queries and results are typed by a state machine. */
export interface PeerOf<Machine> extends Peer {
  propose: TypedCalls<Machine>["propose"];
  query: TypedCalls<Machine>["query"];
}

/** The procedures of the supervisor's thread that control a peer's thread. */
export type PeerAction = "crash" | "stopPeer" | "startPeer" | "pause" | "resume";

/** What a `Peer` needs from its supervisor. */
export interface PeerBackend {
  propose(command: unknown, options: ProposeOptions | undefined, to: PeerId): Promise<Proposed>;
  query(query: unknown, options: QueryOptions, to: PeerId): Promise<unknown>;
  status(id: PeerId): PeerStatus;
  control(action: PeerAction, id: PeerId): Promise<void>;
  snapshot(id: PeerId): Promise<number>;
}
