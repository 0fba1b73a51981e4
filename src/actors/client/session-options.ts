import type { PeerId } from "../../raft/message.ts";
import type { GivenQueryOptions } from "./call-options.ts";
import type { Proposer } from "./proposer.ts";
import type { Restarts } from "./restarts.ts";
import type { Trouble } from "./troubles.ts";
import type { CallResult } from "./waiting-call.ts";

/** The options of a session; see `Session`. */
export interface SessionOptions {
  /** The client's name, for the rules of `faults.client`. */
  readonly client?: string | undefined;
  /** The peers that its calls may be sent to. Commands wait until the leader is one of them. Default: all. */
  readonly via?: readonly PeerId[] | undefined;
  /**
   * After this many milliseconds without a command, by the time stamps of the log, the cluster drops the session. The next command
   * opens another. Default 3,600,000, an hour.
   */
  readonly expireMs?: number | undefined;
}

/** What a session needs from its supervisor. */
export interface SessionHost {
  readonly proposer: Pick<Proposer, "begin" | "join" | "overloaded">;
  readonly maxCommandBytes: number;
  /** The wait for an answer before a command is sent again, in milliseconds. It doubles each time. */
  readonly retryMs: number;
  readonly defaultTimeoutMs: number;
  /** Those of a host's replica. Undefined under a supervisor, whose log never loses a committed entry. */
  readonly restarts?: Restarts | undefined;
  /** Why commands get no answer at present. */
  readonly trouble?: () => Trouble;
  readonly query: (query: unknown, options: GivenQueryOptions) => Promise<CallResult>;
}
