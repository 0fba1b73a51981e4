import type { Faults, HeldFields, ScriptedFaults } from "../../actors/app/fault-control.ts";
import type { LinkStatus } from "../../actors/app/link-status.ts";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { PeerDebugState } from "../../cluster/monitoring/debug-state.ts";
import type { TraceStep } from "../../cluster/monitoring/trace.ts";
import type { Message, PeerId } from "../../raft/message.ts";

// The data that the page's server sends to the browser. All of it is plain JSON.

/** The kinds of messages that the page distinguishes. */
export type Flow = "votes" | "entries" | "answers" | "snapshots" | "reads";

/** The traffic in one direction of a link. */
export interface LinkFrame extends Pick<LinkStatus, "from" | "to" | "fault"> {
  /** The messages delivered since the previous frame, by kind. Zero counts are omitted. */
  readonly flows: Readonly<Partial<Record<Flow, number>>>;
  /** How many messages were delivered in the last second. */
  readonly perSecond: number;
  /** How many were lost in that time. */
  readonly lostPerSecond: number;
}

/** A message that was sent over a slow link. */
export interface Flight {
  /** When it was sent, in milliseconds on the clock of the frames. */
  readonly at: number;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly flow: Flow;
  /** The type of the message. Empty for a heartbeat and the reply to one. */
  readonly label: string;
  readonly isRefusal: boolean;
}

/** What the options of the page enable. It is sent once to each browser. */
export interface Setup {
  /** See `PageOptions.delayMs`. */
  readonly delayMs: number;
  readonly canSendCommands: boolean;
  readonly canDestroyDisks: boolean;
}

/** The hold that was started on the page. */
export interface HoldView {
  readonly id: number;
  /** An omitted end matches every peer. */
  readonly match: { readonly from?: PeerId | undefined; readonly to?: PeerId | undefined };
  /** How many messages it has. */
  readonly count: number;
  /** The oldest of each type, each with its number. */
  readonly messages: readonly (readonly [number, HeldFields<Message> & Pick<Flight, "from" | "to">])[];
}

/** The faults that the page's controls show. They are sent to a new browser, and whenever they change. */
export interface ActiveFaults {
  /** The rule of all links, whoever has set it. Its delay includes that of slow motion. */
  readonly rule: Parameters<Faults["all"]>[0] & { readonly delayMs?: readonly [min: number, max: number] };
  readonly hold: HoldView | undefined;
  /** The disk faults that were set on the page. */
  readonly disks: readonly Parameters<ScriptedFaults<string>["disk"]>[];
  /** Whether a script is injecting faults; see `Page.runScript`. */
  readonly isScripted: boolean;
}

/**
 * A cluster event, with its error replaced by the error's message. A `note` is a remark about a run, `broken`
 * reports a violation, and `hang` the beginning or, with `isOver`, the end of a simulated hang. These have a `text`.
 */
export interface PlainEvent {
  readonly type: Exclude<ClusterEvent["type"], "trace" | "applied"> | "note" | "broken" | "hang";
  readonly [field: string]: unknown;
}

/** Something that happened at a peer: a step of its algorithm, or an event of its thread or its network. */
export type Moment = {
  /** The time in milliseconds, on the clock of the frames. */
  readonly at: number;
  /** Empty: it concerns all peers. */
  readonly peer: PeerId;
  /** The commands of an `apply` step, as text, and in a simulation with their outcomes. Omitted when there are many. */
  readonly commands?: readonly string[];
} & ({ readonly step: TraceStep } | { readonly event: PlainEvent });

/** The state of the cluster at one time, and what happened since the previous frame. */
export interface Frame {
  /** The time in milliseconds, on a monotonic clock. */
  readonly at: number;
  readonly peers: readonly PeerStatus[];
  /** The latest debug state of each peer that has reported one. */
  readonly debugStates: readonly (readonly [PeerId, PeerDebugState])[];
  /** The messages that were sent since the previous frame. Empty unless the page has the option `delayMs`. */
  readonly flights: readonly Flight[];
  /** The peers that are being replaced by the option `repair`. */
  readonly repairing: readonly PeerId[];
  /** The links with messages or a fault. */
  readonly links: readonly LinkFrame[];
  /** How many entries were committed in the last second. Undefined until the frames span one. */
  readonly commits: number | undefined;
  /**
   * The median and 99th percentile latency of the commands acknowledged in the last second, in milliseconds. Undefined
   * if there were none.
   */
  readonly latency: { readonly p50: number; readonly p99: number } | undefined;
  /** How many leaders were elected since the supervisor started. */
  readonly elections: number;
  readonly moments: readonly Moment[];
}
