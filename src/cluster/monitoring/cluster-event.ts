import { type ErrorData, fromErrorData } from "../../base/errors/error-data.ts";
import type { RaftError } from "../../base/errors/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import type { ScrubFinding, ScrubReport } from "./scrub-report.ts";
import type { AppliedEntry, TraceStep } from "./trace.ts";

/** The members of a cluster; see `Supervisor.configuration`. */
export interface ClusterConfiguration {
  /** Every election and every commit needs a majority of these. */
  readonly voters: readonly PeerId[];
  /** Peers that receive the log and answer queries, but count for no majority and never lead. */
  readonly learners: readonly PeerId[];
  /** Former members, in the order of their removal. Their ids are never used again. */
  readonly removed: readonly PeerId[];
}

/**
 * An event of a cluster; see `Supervisor.events`. The types `leader`, `applied` and `trace` come from the peers, and
 * all others from the supervisor's thread. Events about the same peer from the same source arrive in order; events from
 * different sources may be reordered.
 */
export type ClusterEvent =
  /** The peer has started: it has opened its store and takes part in the cluster. */
  | { readonly type: "up"; readonly peer: PeerId; readonly incarnation: number }
  /** The peer's store is being verified before its first start. `fraction` is the verified part, from 0 to 1. */
  | { readonly type: "verify"; readonly peer: PeerId; readonly fraction: number }
  /** The peer was elected. The event may be skipped if another leader follows very soon. */
  | { readonly type: "leader"; readonly peer: PeerId; readonly term: number }
  /** The peer's thread has exited: through `crash()` if `requested`, and otherwise on its own. */
  | {
      readonly type: "crash";
      readonly peer: PeerId;
      readonly incarnation: number;
      readonly requested: boolean;
      readonly error: RaftError | undefined;
    }
  /**
   * The peer's disk is full. Its thread has exited, so it acknowledges nothing. Restarts are retried indefinitely, emit
   * no further events, and do not count as crashes. An `up` event signals that there is free space again.
   */
  | { readonly type: "disk-full"; readonly peer: PeerId; readonly error: RaftError }
  /**
   * The peer is down because its directory is missing, empty, unreadable or hung; `error` is `ERR_DIRECTORY_ABSENT`. Its
   * store may be intact. It starts by itself when the directory is back, which an `up` event signals.
   */
  | { readonly type: "directory-absent"; readonly peer: PeerId; readonly error: RaftError }
  /** The peer will be restarted after `delayMs` milliseconds, according to the `restart` option. */
  | {
      readonly type: "restart";
      readonly peer: PeerId;
      readonly delayMs: number;
      /** The error if the thread could not be started. If it did start, this is undefined and `crash` has the error. */
      readonly error?: RaftError | undefined;
    }
  /** The peer has failed and is no longer restarted automatically. Its `start()` method tries again. */
  | { readonly type: "given-up"; readonly peer: PeerId; readonly error: RaftError }
  /** The peer's thread hangs in native code and cannot be terminated safely. */
  | {
      readonly type: "wedged";
      readonly peer: PeerId;
      /** `ERR_WEDGED`, which names the method, if a call of the state machine hangs. */
      readonly error?: RaftError | undefined;
    }
  /**
   * A change of the members is committed: the peer was `added` as a learner, `promoted` to a voter, or `removed`. A new
   * peer is `up` before it is added, and a removed one is `down` before this event.
   */
  | {
      readonly type: "membership";
      readonly peer: PeerId;
      readonly change: "added" | "promoted" | "removed";
      readonly configuration: ClusterConfiguration;
    }
  /** The peer has handed its leadership to `to`: on request, or because it is being stopped or removed. */
  | { readonly type: "transfer"; readonly peer: PeerId; readonly to: PeerId }
  /** The peer was stopped by its `stop()` method, or because it was removed. */
  | { readonly type: "down"; readonly peer: PeerId }
  /** The peer's thread was suspended by `pause()`. */
  | { readonly type: "paused"; readonly peer: PeerId }
  /** The peer's thread was resumed by `resume()`. */
  | { readonly type: "resumed"; readonly peer: PeerId }
  /**
   * The injected faults have changed. `peers` are those that this peer's messages can reach now; see
   * `Supervisor.faults`.
   */
  | { readonly type: "reach"; readonly peer: PeerId; readonly peers: readonly PeerId[] }
  /**
   * The peer has a new snapshot and has compacted its log. It took the snapshot itself or, if `installed`, got it from
   * the leader.
   */
  | {
      readonly type: "snapshot";
      readonly peer: PeerId;
      /** The last entry that the snapshot covers. */
      readonly index: number;
      /** The size of the snapshot. 0 for a durable state machine's own, since its on-disk state stands for it. */
      readonly bytes: number;
      readonly installed: boolean;
    }
  /** The state machine failed to produce a snapshot. The previous one is kept, and the log continues to grow. */
  | { readonly type: "snapshot-failed"; readonly peer: PeerId; readonly error: RaftError }
  /**
   * The peer and `other` have got different results for the same commands of a state machine of your own; `error` is
   * `ERR_DIVERGED`. Either may be wrong, and both keep running. It is emitted once for each pair of peers.
   */
  | { readonly type: "results-differ"; readonly peer: PeerId; readonly other: PeerId; readonly error: RaftError }
  /** With the `repair` option: the replacement of this peer has begun, has succeeded, or has failed or cannot begin, and will be retried. */
  | {
      readonly type: "repair";
      readonly peer: PeerId;
      readonly stage: "started" | "done" | "failed";
      /**
       * The new peer, once the repair is done. Undefined if the repair is no longer needed, as when the peer is back or
       * removed.
       */
      readonly replacement?: PeerId | undefined;
      /** When it is done: the path of the damaged folder, unless there was none. */
      readonly kept?: string | undefined;
      readonly error?: RaftError | undefined;
    }
  /** Scrubbing has checked the peer's store, or compared its state. If `isStopped`, a `given-up` event follows. */
  | ScrubEvent
  /** With the `trace` option: the entries that the peer applied in one loop iteration. */
  | {
      readonly type: "applied";
      readonly peer: PeerId;
      /**
       * How many times the peer's store has been opened. Each incarnation starts applying after its snapshot, or at the
       * first entry.
       */
      readonly incarnation: number;
      readonly entries: readonly AppliedEntry[];
    }
  /**
   * With `trace: true`: the steps of the peer's algorithm in one loop iteration, in order. If the thread is killed,
   * that iteration's steps are lost, and the next `start` step has the state that they led to.
   */
  | {
      readonly type: "trace";
      readonly peer: PeerId;
      readonly incarnation: number;
      readonly steps: readonly TraceStep[];
    };

/** An event as it is sent between threads, with its errors as data. */
export type EventData = {
  [Type in ClusterEvent["type"]]: Wire<Extract<ClusterEvent, { type: Type }>>;
}[ClusterEvent["type"]];

type Wire<Event> = {
  readonly [Key in keyof Event]: Event[Key] extends RaftError | undefined
    ? ErrorData | Exclude<Event[Key], RaftError>
    : Event[Key];
};

/** A finding of scrubbing, as an event. */
export interface ScrubEvent extends ScrubFinding {
  readonly type: "scrub";
}

/** A {@link ScrubReport} as it is sent between threads. */
export type ScrubData = Omit<ScrubReport, "findings"> & { readonly findings: readonly Wire<ScrubFinding>[] };

/** A report with its errors as objects. */
export function scrubReportOf({ findings, ...rest }: ScrubData): ScrubReport {
  return { ...rest, findings: findings.map((one) => ({ ...one, error: one.error && fromErrorData(one.error) })) };
}

/** An event with its errors as objects. */
export function eventOf(event: EventData): ClusterEvent {
  switch (event.type) {
    case "crash":
    case "restart":
    case "wedged":
    case "repair":
    case "scrub":
      return { ...event, error: event.error === undefined ? undefined : fromErrorData(event.error) };
    case "given-up":
    case "disk-full":
    case "directory-absent":
    case "snapshot-failed":
    case "results-differ":
      return { ...event, error: fromErrorData(event.error) };
    default:
      return event;
  }
}
