import type { RaftError } from "../../base/errors.ts";
import type { Session } from "../../client/session.ts";
import type { Description } from "../classes/description.ts";
import type { Version } from "../store/protocol.ts";
import type { DirectLeases } from "./direct-leases.ts";
import type { WatchedSession } from "./store-watch.ts";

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
  readonly warn: (error: RaftError) => void;
  /** See `Executor.refresh`. */
  readonly refresh: () => void;
}
