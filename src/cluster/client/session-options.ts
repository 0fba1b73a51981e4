import type { PeerRef } from "../../base/options/peer-ref.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { WriteCounters } from "../kv/map/write-counters.ts";
import type { Call, CallOptions, Reject, Resolve } from "./call.ts";
import type { QueryInput } from "./call-options.ts";
import type { Proposer } from "./proposer.ts";
import type { Restarts } from "./restarts.ts";
import type { WatchRounds } from "./watch-rounds.ts";

/** The options of a session; see `Session`. */
export interface SessionOptions {
  /** The client's name, for the rules of `faults.client`. */
  readonly client?: string | undefined;
  /** The peers that its calls may be sent to. Commands wait until the leader is one of them. Default: all. */
  readonly via?: readonly PeerRef[] | undefined;
  /**
   * After this many milliseconds without a command, by the time stamps of the log, the cluster drops the session. The next command
   * opens another. Default 3,600,000, an hour.
   */
  readonly expireMs?: number | undefined;
}

/** What a cache of reads needs of peers that are threads of this process; see kv/read-cache.ts. */
export interface LocalMap {
  readonly counters: WriteCounters;
  /** The cluster's wall clock, in milliseconds since 1970. */
  wall(): number;
  /**
   * An index that the leader has applied. Undefined while a query might not get a prompt answer: while any fault is in
   * force, a voter is not up, or no leader is known, and once the cluster may have ended.
   */
  appliedIfHealthy(): number | undefined;
}

/** The monotonic clock of a client, and timers that differ only in a simulation. */
export interface Timers {
  now(): number;
  /** For work in the background. It does not keep virtual time moving, but is never skipped. */
  readonly after: Clock["after"];
  /** For the end of a wait. It keeps virtual time moving, as the deadline of a call does. */
  readonly deadline: Clock["after"];
}

/** What a session needs from its client. */
export interface SessionHost {
  readonly proposer: Proposer;
  readonly watches: Pick<WatchRounds, "generation">;
  readonly maxCommandBytes: number;
  /** Milliseconds after which a session's call is resent if a fault has dropped it or its reply. */
  readonly retryMs: number;
  /** Those of a host's replica. Undefined under a supervisor, whose log never loses a committed entry. */
  readonly restarts: Restarts | undefined;
  /** Whether the state machine is a key-value map, extends one, or has created one in its constructor. */
  readonly hasMap: boolean;
  /** Undefined unless the peers are threads of this process, and answers need not wait for the archive. */
  readonly localMap: LocalMap | undefined;
  /** Aborts when the present calls end, at a stop or a test's redeploy. */
  readonly stopped: AbortSignal;
  readonly timers: Timers;
  /** Draws the random number that distinguishes a session from any other with the same id. */
  readonly drawOwner: () => number;
  /** Waits between two attempts of a caller that polls. */
  pause(ms: number, signal: AbortSignal): Promise<void>;
  /**
   * Refuses a command that a built-in map would refuse or misread. Call it after the encoding, which bounds its size.
   * @throws RaftError `ERR_INVALID_COMMAND`, `ERR_INVALID_OPTION`
   */
  checkCommand(command: unknown): void;
  /** Overrides defaults with a caller's options. @throws RaftError `ERR_INVALID_OPTION`, `ERR_UNKNOWN_PEER` */
  queryOptions(defaults: CallOptions, input: QueryInput): CallOptions;
  /** @throws RaftError `ERR_INVALID_COMMAND` if the query cannot be encoded. */
  submitQuery(query: unknown, options: CallOptions, resolve: Resolve, reject: Reject): Call;
}
