import type { Proposed } from "../../cluster/client/call-options.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Supervisor } from "./supervisor.ts";

/** The message of the diagnostics channel `flotilla:event`, published for every event of every supervisor in this thread. */
export interface EventDiagnostic {
  readonly supervisor: Supervisor;
  readonly event: ClusterEvent;
}

/**
 * The message on the channels of `tracingChannel("flotilla:propose")`. Each `propose` call on a supervisor or a peer
 * has one such object, to which the tracing channel adds `result` or `error` when the call settles. A command that
 * cannot be encoded is not traced.
 */
export interface ProposeDiagnostic {
  readonly supervisor: Supervisor;
  /** The command as it was passed to `propose`. */
  readonly command: unknown;
  /** The peer whose `propose` was called. Undefined for `Supervisor.propose`, which sends to the leader. */
  readonly peer: PeerId | undefined;
  readonly result?: Proposed;
  /** A RaftError, unless the call was given invalid arguments. */
  readonly error?: unknown;
}
