import type { AppendEntries, InstallSnapshot, Message, PeerId } from "../../raft/message.ts";
import type { Role } from "../../raft/state.ts";

/**
 * An entry that a peer applied. The kind `session` is an entry that affects only a session: it opens the session, or
 * holds a command that is skipped, such as a duplicate.
 */
export interface AppliedEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: "command" | "noop" | "configuration" | "session";
  /** Set for the kind `command` only. */
  readonly command?: unknown;
  /** Set for the kind `command`, with `trace: "results"` or `true`. */
  readonly outcome?: TracedOutcome;
}

/** What a command returned or threw on one peer, as it was when `apply` ended. */
export type TracedOutcome = {
  /** The last entry of the snapshot or durable state that the peer continued from. 0 if it applied the whole log. */
  readonly restoredAt: number;
} & (
  | { readonly kind: "returned" /** The result as MessagePack. */; readonly bytes: Uint8Array }
  | { readonly kind: "threw"; readonly name: string; readonly message: string }
  /** The result takes more than 1 MiB. Equal results have equal hashes. */
  | { readonly kind: "large"; readonly hash: number }
  | { readonly kind: "unencodable" }
);

/** A message between peers without the data of its entries and chunks. */
export type TracedMessage =
  | Exclude<Message, AppendEntries | InstallSnapshot>
  /** `lastIndex` is the index of the last entry in the message, or `prevLogIndex` if there is none. */
  | (Omit<AppendEntries, "batches"> & { readonly lastIndex: number })
  | (Omit<InstallSnapshot, "data"> & { readonly bytes: number });

/** A step of a peer's algorithm: an input, or something that it did. */
export type TraceStep = {
  /** The time in milliseconds, on a monotonic clock that all threads of the process share, or on a simulated cluster's. */
  readonly at: number;
} & UntimedStep;

export type UntimedStep =
  /** The peer has started, with this state from its store. */
  | {
      readonly kind: "start";
      readonly currentTerm: number;
      readonly votedFor: PeerId | undefined;
      readonly firstIndex: number;
      readonly lastIndex: number;
      readonly snapshotIndex: number;
    }
  | { readonly kind: "receive"; readonly from: PeerId; readonly message: TracedMessage }
  /** The peer was notified that another peer's thread has exited. */
  | { readonly kind: "peer-died"; readonly peer: PeerId; readonly incarnation: number }
  /** The peer, as the leader, has appended commands of clients to its log. */
  | { readonly kind: "propose"; readonly firstIndex: number; readonly lastIndex: number }
  /** The peer's role or term has changed. */
  | { readonly kind: "role"; readonly role: Role; readonly currentTerm: number }
  | { readonly kind: "vote"; readonly votedFor: PeerId; readonly currentTerm: number }
  /** The peer has learned which peer leads its term. */
  | { readonly kind: "follow"; readonly leader: PeerId; readonly currentTerm: number }
  | { readonly kind: "commit"; readonly commitIndex: number }
  | { readonly kind: "send"; readonly to: PeerId; readonly message: TracedMessage }
  /** The peer starts a write that truncates the log on disk from this index on. */
  | { readonly kind: "truncate"; readonly from: number }
  /** The peer starts a write that appends these entries to the log on disk. */
  | { readonly kind: "append"; readonly firstIndex: number; readonly lastIndex: number }
  /** The peer starts a write that replaces the current snapshot with its own or, if `installed`, the leader's. */
  | { readonly kind: "snapshot"; readonly index: number; readonly installed: boolean }
  /** The write is complete. The term, vote, entries and snapshot of the preceding steps are on disk. */
  | { readonly kind: "saved" }
  /** The state machine has applied these entries. `applied` events carry their contents. */
  | { readonly kind: "apply"; readonly firstIndex: number; readonly lastIndex: number };
