import type { LinkStatus } from "../actors/link-status.ts";
import type { ClusterEvent, TraceStep } from "../actors/shared/protocol.ts";
import type { PeerStatus } from "../actors/shared/status-table.ts";
import type { PeerId } from "../raft/message.ts";

// What the server of the page tells the browser. All of it is plain JSON.

/** The kinds of messages that the page tells apart. */
export type Flow = "votes" | "entries" | "answers" | "snapshots" | "reads";

/** The messages that arrived over one direction of a link since the frame before, by kind. Kinds without any are left out. */
export interface LinkFrame extends Pick<LinkStatus, "from" | "to" | "fault"> {
  readonly flows: Readonly<Partial<Record<Flow, number>>>;
  /** How many messages were lost since the frame before. */
  readonly lost: number;
}

/**
 * An event of the cluster, whose error has become its message. A `note` is a remark about a run, and `broken` says which promise was
 * not kept; both have a `text`.
 */
export interface PlainEvent {
  readonly type: Exclude<ClusterEvent["type"], "trace" | "applied"> | "note" | "broken";
  readonly [field: string]: unknown;
}

/** Something that happened at a peer: a step of its algorithm, or an event of its thread or its network. */
export type Moment = {
  /** The time in milliseconds, on the clock of the frames. */
  readonly at: number;
  /** Empty: it concerns all peers. */
  readonly peer: PeerId;
  /** The commands of a step `apply`, as text. They are left out when there are many. */
  readonly commands?: readonly string[];
} & ({ readonly step: TraceStep } | { readonly event: PlainEvent });

/** The cluster at one moment, and what happened since the frame before. */
export interface Frame {
  /** The time in milliseconds, on a clock that never goes back. */
  readonly at: number;
  readonly peers: readonly PeerStatus[];
  /** The links with messages or a fault. */
  readonly links: readonly LinkFrame[];
  /** Entries that were committed a second, since the frame before. */
  readonly commits: number;
  /**
   * How long commands took that were acknowledged in the last second, in milliseconds: the median, and the longest but for
   * one in a hundred. Undefined if there were none.
   */
  readonly latency: { readonly p50: number; readonly p99: number } | undefined;
  /** How many leaders were elected since the supervisor started. */
  readonly elections: number;
  readonly moments: readonly Moment[];
}
