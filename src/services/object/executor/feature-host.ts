import type { RaftError } from "../../../base/errors/errors.ts";
import type { Session } from "../../../cluster/client/session.ts";
import type { Description } from "../classes/description.ts";
import type { ActivityKind } from "../store/activity/format.ts";
import type { Version } from "../store/protocol.ts";
import type { DirectLeases } from "./direct-leases.ts";
import type { WatchedSession } from "./store-watch.ts";

/** Failures are of one kind if they have the same source, and the same text apart from ids and numbers. */
export interface FailureKind {
  /** Names a queue, a class and its method, or a consumer. */
  readonly source: string;
  readonly text: string;
  /** Whether a caller gets the error too. Without a logger, it is then not printed. */
  readonly isAwaited?: boolean;
}

/** That a call or an attempt has failed. */
export interface Failure {
  /**
   * Present if it may indicate an outage. `source` is a `callSource`, or the class of a timer or of a queue's pseudo-object. `item`
   * names the work, unless that is now kept as failed work, which the store reports by itself. `isRetry`: it has failed before.
   */
  readonly fault?: {
    readonly source: string;
    readonly item: string | undefined;
    readonly error: string;
    readonly isRetry?: boolean;
  };
  /** Any other error of a call. */
  readonly refusal?: { readonly source: string; readonly error: string };
  /** Whether an object was erased during the call, so that its error must not be remembered. */
  readonly mayBeErased?: boolean;
}

export const FAILURE: Failure = {};

/** Counts a call or an attempt that has ended after this many milliseconds. @param runMs how long a call's method has run. */
export type Observe = (kind: ActivityKind, name: string, ms: number, failure?: Failure, runMs?: number) => void;

/** What indexes, timers, tasks and events need of the objects that a process has opened. */
export interface FeatureHost {
  readonly session: WatchedSession & Pick<Session, "propose">;
  /** By class name. */
  readonly descriptions: ReadonlyMap<string, Description>;
  /** Aborted when the objects stop. */
  readonly stopping: AbortSignal;
  /** Whether no other process can have the objects open. */
  readonly isAlone: () => boolean;
  /** The option `readOnly`. The session then refuses every command. */
  readonly isReadOnly: boolean;
  /** Those of the present executor; undefined if the store is shared. */
  readonly directLeases: () => Pick<DirectLeases, "offerTo"> | undefined;
  /** See `Executor.cachedText`. */
  readonly cachedText: (object: string, version: Version) => string | undefined;
  /** Reports progress to the logger. */
  readonly inform: (message: string) => void;
  /** Logs a warning. With a kind, only the first is logged in full, and its repeats are counted. */
  readonly warn: (error: RaftError, kind?: FailureKind) => void;
  /** Undefined with `activity: false`. */
  readonly observe?: Observe | undefined;
  /** See `Executor.refresh`. */
  readonly refresh: () => void;
}
