import type { PeerRef } from "../../base/options/peer-ref.ts";
import type { Batch } from "../../raft/entry.ts";
import type { AppendEntries, Message, MessageType, PeerId } from "../../raft/message.ts";
import type { DiskFault } from "../shared/disk-faults.ts";
import type { LinkRule } from "../transport/faults.ts";
import type { LabrpcProfile } from "../transport/labrpc.ts";

/**
 * Injects faults into the network between the peers, and between clients and peers. Each promise resolves once the
 * change has taken effect, and rejects with `ERR_UNKNOWN_PEER` or `ERR_INVALID_OPTION` if an argument is invalid.
 * @typeParam Ref what names a peer. Default: its id or its handle.
 */
export interface Faults<Ref extends PeerRef = PeerRef> {
  /**
   * Blocks both directions between peers that share no group. Peers that are in no group form one more group. Replaces
   * the previous partition; calling it without groups removes the partition.
   */
  partition(...groups: readonly (readonly Ref[])[]): Promise<void>;
  /** Blocks all links of a peer in both directions, until `connect` or `heal`. */
  isolate(id: Ref): Promise<void>;
  /** Undoes `isolate`. Links to peers that are isolated themselves stay blocked. */
  connect(id: Ref): Promise<void>;
  /** Removes every partition, isolation and rule, including those of clients, and releases every hold. A `labrpc` profile stays in effect. */
  heal(): Promise<void>;
  /** Sets the rule for one direction of one link. `{}` removes it. */
  link(from: Ref, to: Ref, rule: LinkRule): Promise<void>;
  /** Sets the rule for all links between peers. `{}` removes it. */
  all(rule: LinkRule): Promise<void>;
  /**
   * Sets the peers that a client can reach, or a rule for its messages to and from all peers. `[]` cuts it off, and
   * `{}` removes the rule. Applies to calls made with the option `client: name`. A delayed request still arrives after
   * its call has timed out or was aborted. `duplicate` copies queries and the commands of sessions, but not a plain
   * `propose`, which is applied at most once; the first such call causes a warning.
   */
  client(name: string, reach: readonly Ref[] | LinkRule): Promise<void>;
  /** Emulates the unreliable network of MIT's Raft lab. `undefined` turns the emulation off. */
  labrpc(profile: LabrpcProfile | undefined): Promise<void>;
}

/** The faults of a `Supervisor` and of the test clusters: those of the network, and those that script a single event. */
export interface ScriptedFaults<Ref extends PeerRef = PeerRef> extends Faults<Ref> {
  /**
   * Keeps the matching messages between peers, until the test delivers or drops each. A blocked link loses a message first.
   * Otherwise the oldest hold that matches gets it, in place of the link's rule. A held link supports no lease.
   * @param match default: all messages.
   */
  hold<Type extends MessageType = MessageType>(match?: HoldMatch<Type>): Promise<Hold<Type>>;
  /**
   * Sets the fault of a peer's disk, which outlasts restarts. `{}` ends it, and `heal` does not. A failed write crashes the
   * peer as a real one does, and the option `restart` decides what follows. Free space is not faked.
   */
  disk(id: Ref, fault: DiskFault): Promise<void>;
  /**
   * Sets the offset of the cluster's wall clock. `{}` ends it, and `heal` does not. It applies to entries, queries,
   * sessions, alarms, and objects' timers and tasks, but not to the app's `Date`, the archive, locks or attached
   * processes.
   * The log's time never goes back, so it does not return from an offset into the future.
   */
  clock(fault: ClockFault): Promise<void>;
}

/** The argument of {@link ScriptedFaults.clock}. */
export interface ClockFault {
  /** How far the clock is ahead, in milliseconds; negative if it is behind. At most 50 years. Default 0. */
  readonly offsetMs?: number | undefined;
}

/** Selects the messages of a hold. Each field is one value or a list, and an omitted one matches all. */
export interface HoldMatch<Type extends MessageType = MessageType> {
  /** The sender. */
  readonly from?: PeerRef | readonly PeerRef[] | undefined;
  /** The receiver. */
  readonly to?: PeerRef | readonly PeerRef[] | undefined;
  /** The kind of message, such as `AppendEntries` or `RequestVoteReply`. */
  readonly type?: Type | readonly Type[] | undefined;
}

/**
 * Messages that wait for a test's decision. Iteration yields each, and finishes when the hold ends: by `release`,
 * `discard`, disposal, `heal()` or a stop. Beyond 10,000 undecided messages or 64 MiB, it drops new ones and warns.
 */
export interface Hold<Type extends MessageType = MessageType>
  extends AsyncIterable<HeldMessage<Type>>,
    AsyncDisposable {
  /**
   * Waits for the oldest message that was not read yet. In a simulated cluster, that moves time.
   * @throws RaftError `ERR_STOPPED` once the hold has ended; `ERR_ABORTED` if the signal is aborted; in a simulated
   * cluster `ERR_TIMEOUT` if no such message is ever sent.
   */
  next(options?: { readonly signal?: AbortSignal | undefined }): Promise<HeldMessage<Type>>;
  /** Delivers the undecided messages in order, whether read or not, and ends the hold. Disposal does the same. */
  release(): Promise<void>;
  /** Drops the undecided messages, and ends the hold. */
  discard(): Promise<void>;
}

/** A message in a hold. It has the fields of its `Message` in `flotilla/raft`, without the payload. */
export type HeldMessage<Type extends MessageType = MessageType> = HeldFields<
  Extract<Message, { readonly type: Type }>
> & {
  /** The sender. */
  readonly from: PeerId;
  /** The receiver. */
  readonly to: PeerId;
  /**
   * Puts the message into its receiver's inbox, unless the link is blocked, or either peer has crashed or stopped since it
   * was sent. Each further call delivers a duplicate, also after the hold has ended.
   */
  deliver(): Promise<void>;
  /** Loses the message. */
  drop(): Promise<void>;
};

/** The fields of a message without `batches` and `data`. An AppendEntries has the range and term of each batch instead. */
export type HeldFields<Sent extends Message> = Sent extends AppendEntries
  ? Omit<Sent, "batches"> & {
      /** The batches of entries that it carries. Empty for a heartbeat. */
      readonly entries: readonly Pick<Batch, "firstIndex" | "lastIndex" | "term">[];
    }
  : Omit<Sent, "data">;
