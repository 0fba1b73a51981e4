import type { RaftError } from "../../base/errors/errors.ts";
import { type ByteRange, rangeBytes } from "../../raft/entry.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Consistency } from "./protocol.ts";

/** The peers that a call may be sent to. */
export interface Route {
  /** The only peer that may handle the call. Undefined for the leader. */
  readonly to: PeerId | undefined;
  /** The candidates, if `to` is undefined. Undefined for all peers. */
  readonly via: readonly PeerId[] | undefined;
  /** The client's name, for faults between clients and peers. */
  readonly client: string | undefined;
}

/** How a call is sent. Calls with default options share one such object. */
export interface CallOptions {
  readonly kind: "propose" | Consistency;
  /** The session of a command, which makes it idempotent. Undefined for plain commands and for all queries. */
  readonly pipeline: Pipeline | undefined;
  /** Whether a command without a session may be applied twice, as an alarm's may. */
  readonly isIdempotent?: true;
  /** Queries: the answer must reflect the entries up to this index. */
  readonly minIndex: number;
  /** Called when the leader has appended the command. */
  readonly onAppended: ((at: { index: number; term: number }) => void) | undefined;
  readonly route: Route;
  /** Milliseconds from {@link Call.startedAt} to the deadline. */
  readonly timeoutMs: number;
  /** Milliseconds after which the call is resent if a fault has dropped it or its reply. Undefined: never. */
  readonly retryMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** The options of a plain command. */
export const DEFAULT_OPTIONS: CallOptions = {
  kind: "propose",
  pipeline: undefined,
  minIndex: 0,
  onAppended: undefined,
  route: { to: undefined, via: undefined, client: undefined },
  timeoutMs: 5_000,
  retryMs: undefined,
  signal: undefined,
};

/** A session, as the proposer sees it: commands that must arrive in order, and that are therefore resent together. */
export interface Pipeline {
  /** The number of consecutive rounds that the cluster has refused. The proposer maintains it. */
  refusals: number;
  /**
   * The caller has abandoned the call. @returns whether the command must still be delivered, to consume its sequence
   * number.
   */
  onAbandoned(call: Call): boolean;
  /** The command with the previous sequence number, unless it is done. Omitted if the commands have no order. */
  predecessorOf?(call: Call): Call | undefined;
  /** The latest attempt was refused. @returns whether the session takes the command back. */
  onRefused(call: Call, error: RaftError): boolean;
  /** The command has left the proposer. @param index its entry; 0 if it has no result. */
  onDone(call: Call, index: number): void;
  /** All its commands have failed, and those that were not delivered never will be. Omitted if they have no order. */
  onInterrupted?(): void;
}

/** Receives a `Proposed` for a command, and the bare answer for a query. `index` is the last entry that it reflects. */
export type Resolve = (value: never, index: number) => void;
export type Reject = (error: RaftError) => void;

/** A command or a query, from its submission until it is done, over all its attempts. */
export class Call {
  /** The encoded command or query. */
  data: ByteRange;
  /** The size of `data` at submission. */
  readonly bytes: number;
  readonly options: CallOptions;
  /** When it was submitted, by `Clock.now`. */
  readonly startedAt: number;
  /** The caller. Both are undefined once either was called. */
  resolve: Resolve | undefined;
  reject: Reject | undefined;
  onAbort: (() => void) | undefined = undefined;
  /** The number of the app's requests that it carries, for `maxPendingBytes`. 0 for the client's own calls. */
  readonly weight: number;
  /**
   * - `held`: its session has not released it;
   * - `unrouted`: no suitable peer is known;
   * - `sent`: an attempt was made, which may have been lost or refused;
   * - `answered`: its outcome has arrived, and waits for the archive;
   * - `done`: the proposer has dropped it.
   */
  state: "held" | "unrouted" | "sent" | "answered" | "done" = "held";
  /** Its key among the pending calls. */
  place = 0;
  /** A session's command: its key among the held commands, and after its release its sequence number. */
  sequence = 0;
  /** The channel that owes a reply to the latest attempt. */
  channel: { readonly peer: PeerId; withdraw(call: Call): void; poll(): boolean } | undefined = undefined;
  /** The id of that attempt in the channel; 0 until the channel has sent it. */
  id = 0;
  /** The attempts that were not refused for certain. While there is one, a command's outcome is indeterminate. */
  indeterminate = 0;
  /** When it is resent, unless it is answered first. */
  resendAt: number | undefined = undefined;
  /** The number of peers that died while it was in flight on them. */
  deaths = 0;
  /** Why the latest attempt was refused, while the call backs off. */
  refusal: RaftError | undefined = undefined;

  constructor(data: ByteRange, options: CallOptions, now: number, resolve: Resolve, reject: Reject, weight = 1) {
    this.data = data;
    this.bytes = rangeBytes(data);
    this.options = options;
    this.startedAt = now;
    this.resolve = resolve;
    this.reject = reject;
    this.weight = weight;
  }

  get isCommand(): boolean {
    return this.options.kind === "propose";
  }

  /**
   * When it may be sent again although an earlier attempt may take effect. A query changes nothing, and a session
   * ignores duplicates. An idempotent command fails with its peer, so that its caller can check if it is still needed.
   */
  get repeatable(): "always" | "on-new-leader" | "never" {
    if (!this.isCommand || this.options.pipeline !== undefined) return "always";
    return this.options.isIdempotent ? "on-new-leader" : "never";
  }

  /** Whether a caller still waits. */
  get isAwaited(): boolean {
    return this.resolve !== undefined;
  }

  get deadline(): number {
    return this.isAwaited ? this.startedAt + this.options.timeoutMs : Number.POSITIVE_INFINITY;
  }
}
