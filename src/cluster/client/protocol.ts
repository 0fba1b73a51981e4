import type { ErrorData } from "../../base/errors/error-data.ts";
import type { PeerId } from "../../raft/message.ts";
import type { PeerDebugState } from "../monitoring/debug-state.ts";
import type { AppliedEntry, TraceStep } from "../monitoring/trace.ts";

/** How fresh the answer to a query must be; see `QueryOptions.consistency`. */
export type Consistency = "linearizable" | "lease" | "local";

export const CONSISTENCIES: readonly Consistency[] = ["linearizable", "lease", "local"];

export type ChannelRequest =
  | {
      readonly kind: "propose";
      /** The id of the first command. The others have the following ids. Ids are unique within a channel. */
      readonly firstId: number;
      readonly count: number;
      /** Packed entries with commands, with or without a session. The leader writes index, term and time into them. */
      readonly packed: Uint8Array;
      /** Whether the peer replies when it has appended the commands, too. */
      readonly notifyAppended: boolean;
    }
  | {
      readonly kind: "query";
      /** The id of the first query. The others have the following ids. */
      readonly firstId: number;
      readonly count: number;
      /** See `packQueries`. */
      readonly packed: Uint8Array;
      readonly consistency: Consistency;
      /** The queries are answered only after the peer has applied this entry. */
      readonly minIndex: number;
    }
  /** The app has abandoned these queries. The peer refuses those that it has not answered yet. */
  | { readonly kind: "cancel"; readonly ids: readonly number[] }
  /** Ends a follower's quiescence. Sent only to one that has reported it, and answered by a `leader` report. */
  | { readonly kind: "wake" };

/** About how many bytes of a peer's memory a waiting query takes beside its own. */
export const QUERY_OVERHEAD_BYTES = 256;

/** The last entry that the peer had applied, as far as this reply tells; 0 if it does not. */
export function appliedBy(reply: ChannelReply): number {
  if (reply.kind === "results") return reply.index + reply.count - 1;
  if (reply.kind === "answers") return reply.index;
  return reply.kind === "leader" ? (reply.applied ?? 0) : 0;
}

export type ChannelReply =
  | {
      readonly kind: "appended";
      readonly firstId: number;
      readonly count: number;
      readonly index: number;
      readonly term: number;
    }
  | {
      readonly kind: "results";
      readonly firstId: number;
      readonly count: number;
      /** The index of the first command. The others have the following ones. */
      readonly index: number;
      readonly term: number;
      readonly results: Uint8Array;
    }
  | { readonly kind: "refused"; readonly firstId: number; readonly count: number; readonly error: ErrorData }
  | {
      readonly kind: "answers";
      /** Whether the byte arrays in the answers may be views of this reply. See `BORROWS_BYTES`. */
      readonly isLent?: true;
      readonly firstId: number;
      readonly answers: Uint8Array;
      /** The last entry that the answers reflect. */
      readonly index: number;
      /** How far the log's time is ahead of the replica's wall clock, in milliseconds; negative if behind. Default 0. */
      readonly aheadMs?: number;
    }
  /** The leader that this peer knows. Sent after every change, and before any message that results from the change. */
  | {
      readonly kind: "leader";
      readonly term: number;
      readonly leader: PeerId | undefined;
      /** Set while the peer is a quiescent follower: its commit index. */
      readonly quiescentAt?: number;
      /** The last entry that the peer has applied. Missing if an owner reports that the peer is down. */
      readonly applied?: number;
      /** Set if the peer is the leader: the end of its log. */
      readonly lastIndex?: number;
      /** Set once a key of the peer's map has had a deadline. */
      readonly hasMetDeadline?: true;
      /** Set if only these indexes are new. */
      readonly isRepeat?: true;
      /** Only for a guest: the id of its query that each peer's state machine is running. */
      readonly running?: Readonly<Record<PeerId, number | undefined>> | undefined;
    }
  /** The last reply of a peer whose state machine must not go on. The event of its exit may come after the channel closes. */
  | { readonly kind: "failed"; readonly error: ErrorData }
  | { readonly kind: "debug-state"; readonly debugState: PeerDebugState }
  | { readonly kind: "applied"; readonly incarnation: number; readonly entries: readonly AppliedEntry[] }
  | { readonly kind: "trace"; readonly incarnation: number; readonly steps: readonly TraceStep[] };
