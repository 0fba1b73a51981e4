import type { ByteRange } from "../../raft/entry.ts";
import type { RaftError } from "../../raft/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { performance, queueMicrotask } from "../../timers.ts";
import type { Call, Lane, Treatment } from "./lane.ts";

/** The ways that the calls of a client may take. */
export interface Route {
  /** The peer that must handle the call. Undefined for the leader. */
  readonly to: PeerId | undefined;
  /** The peers that the call may be sent to. Undefined for all. */
  readonly via: ReadonlySet<PeerId> | undefined;
  /** The client's name, for faults between clients and peers. */
  readonly client: string | undefined;
}

/** The options of a call. Many calls have the same ones, and share this object. */
export interface CallOptions extends Treatment {
  readonly route: Route;
  /** How long the call may take, from {@link WaitingCall.startedAt} on. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The options of a command for which the app gives none. */
export const PLAIN: CallOptions = {
  kind: "propose",
  inSession: false,
  minIndex: 0,
  onAppended: undefined,
  route: { to: undefined, via: undefined, client: undefined },
  timeoutMs: 5_000,
  signal: undefined,
};

/** The result of the state machine, and the command's place in the log. */
export interface CallResult {
  readonly index: number;
  readonly term: number;
  readonly result: unknown;
}

/** A call that is not settled yet. */
export abstract class WaitingCall implements Call {
  readonly data: ByteRange;
  readonly options: CallOptions;
  readonly startedAt: number;
  id: number | undefined = undefined;
  onAbort: (() => void) | undefined = undefined;
  /** The call's number among all waiting calls. */
  number = 0;
  /** The number of peers that died before they answered this call. */
  deaths = 0;
  /** The lane that it was given to. */
  lane: Lane<WaitingCall> | undefined = undefined;
  /** Whether an injected fault dropped the call or its reply. The client cannot tell which. */
  isLost = false;
  /** Whether the peer has replied, and an injected fault delays the reply. */
  isAnswered = false;
  /** Whether an earlier attempt may have been appended to a log. */
  isDoubtful = false;

  constructor(data: ByteRange, options: CallOptions, startedAt: number) {
    this.data = data;
    this.options = options;
    this.startedAt = startedAt;
  }

  /** Called with the result. Of this method and the next, one is called once, at the deadline at the latest. */
  abstract resolve(result: CallResult): void;
  abstract reject(error: RaftError): void;
}

/** A call whose end is told to two functions, such as those of a promise. */
export class PlainCall extends WaitingCall {
  readonly #resolve: (result: CallResult) => void;
  readonly #reject: (error: RaftError) => void;

  constructor(
    data: ByteRange,
    options: CallOptions,
    resolve: (result: CallResult) => void,
    reject: (error: RaftError) => void,
  ) {
    super(data, options, performance.now());
    this.#resolve = resolve;
    this.#reject = reject;
  }

  resolve(result: CallResult): void {
    this.#resolve(result);
  }

  reject(error: RaftError): void {
    this.#reject(error);
  }
}

/**
 * Rejects a call after its caller has attached a handler. Node.js keeps a list of promises that were rejected before, which costs more
 * than the rest of a refused call.
 */
export function rejectSoon(call: Pick<WaitingCall, "reject">, error: RaftError): void {
  queueMicrotask(() => call.reject(error));
}
