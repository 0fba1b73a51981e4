import { invariant, RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import { DEFAULT_OPTIONS } from "../../../cluster/client/call.ts";
import { aborted, callError, late, restated, verdict } from "../../../cluster/client/call-errors.ts";
import type { QueryOptions, WaitOptions } from "../../../cluster/client/call-options.ts";
import type { StallCause } from "../../../cluster/client/stall-cause.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { currentContext } from "../common/async-context.ts";
import { hasThrown, resultOf } from "../runner/invoke.ts";
import type { Invocation, Outcome, Peeked } from "../runner/runner.ts";
import type { ArchiveGate } from "./archive-gate.ts";
import type { Timeouts } from "./store-client.ts";
import type { Reader } from "./store-reads.ts";

/**
 * The options of a method call. Without `timeoutMs`, a call fails once the cluster has made no progress for 5 seconds;
 * time spent running methods does not count.
 */
export interface ObjectCallOptions extends Pick<WaitOptions, "signal" | "timeoutMs"> {
  /**
   * Names the request, in up to 256 bytes. If a call to the same method of the same object has succeeded with this key
   * within `idempotencyMs`, in any process, this one has no effect and resolves with the same result. If its arguments
   * differ, it fails with `ERR_IDEMPOTENCY_CONFLICT`. The order of properties does not count, but that of a Map or Set does.
   * Methods in `reads` ignore it. Null means no key.
   */
  readonly idempotencyKey?: string | null | undefined;
  /** Who makes the call, in 1 to 256 bytes. It is stored in the history of the objects that the call changes, and outlives their erasure. */
  readonly by?: string | undefined;
}

/** The options of `get`, `patch`, `delete` and `erase` of a class. */
export interface ObjectWriteOptions extends ObjectCallOptions {
  /**
   * Whether `idempotencyKey` stores the result and a hash of the arguments, which outlive the object's erasure. With false it
   * stores only that it was used. A repetition then has no effect, and fails with `ERR_IDEMPOTENCY_CONFLICT`. Default true.
   */
  readonly storeResult?: boolean | undefined;
}

/** The options of a call to a method listed in `reads`. */
export type ObjectReadOptions = ObjectCallOptions & Pick<QueryOptions, "consistency">;

/** Runs once all earlier calls are settled, while the later ones wait. Its call fails with what it throws. */
export type Precondition = (session: Reader) => Promise<void>;

const INTERNAL: readonly string[] = ["create", "load", "load harmless", "catch up", "position"];

/** The maximum number of calls in a batch. */
export const BATCH_CALLS = 1_024;
/** The overhead charged for a call on top of its arguments, in bytes. */
const CALL_BYTES = 256;
/** The minimum interval between deadline checks. */
const CHECK_MS = 5;
/**
 * A call whose deadline is this close to that of the request in flight waits for that request's error, which names the
 * cause.
 */
const SLACK_MS = 100;

/**
 * A call, from its submission until its promise is settled. It is not an object literal: after a burst of calls, V8
 * would allocate those in the old generation, where they keep their results alive.
 */
export class QueuedCall implements Invocation {
  readonly object: string;
  readonly method: string;
  readonly isBuiltin: boolean;
  readonly args: Invocation["args"];
  readonly isRead: boolean;
  readonly idempotency: Invocation["idempotency"];
  readonly by: string | undefined;
  context: Invocation["context"];
  /** `patienceMs` replaces the default time that the cluster may make no progress. `outlastsOutage` lifts it until the executor stops. */
  readonly options: ObjectReadOptions &
    ObjectWriteOptions & {
      readonly patienceMs?: number;
      readonly outlastsOutage?: true;
      /** Whether the call waits in line even if the queue is full. */
      readonly outlastsOverload?: boolean;
      readonly precondition?: Precondition;
    };
  /** Undefined once it has run. */
  precondition: Precondition | undefined;
  /** The classes for decoding its result. */
  readonly classes: Classes;
  readonly bytes: number;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The call's sequence number within its executor. */
  number = 0;
  submittedAt = 0;
  /** See `CommitFeed.erasureEpoch`; that of its submission. */
  erasureEpoch: object | undefined;
  /** How long its method has run, the last time. */
  runMs: number | undefined;
  isSettled = false;
  onAbort: (() => void) | undefined;

  constructor(
    invocation: Invocation,
    options: QueuedCall["options"],
    classes: Classes,
    bytes: number,
    resolve: QueuedCall["resolve"],
    reject: QueuedCall["reject"],
  ) {
    this.object = invocation.object;
    this.method = invocation.method;
    this.isBuiltin = invocation.isBuiltin;
    this.args = invocation.args;
    this.isRead = invocation.isRead;
    this.idempotency = invocation.idempotency;
    this.by = options.by;
    this.options = options;
    this.precondition = options.precondition;
    this.classes = classes;
    this.bytes = bytes;
    this.resolve = resolve;
    this.reject = reject;
  }
}

/** Called when a call of a method has ended, with its duration in milliseconds. */
type OnEnd = (call: QueuedCall, ms: number, failure?: { readonly thrown: unknown }) => void;

/** The queued and running calls, with their deadlines and signals. */
export class CallQueue {
  readonly #clock: Clock;
  readonly #maxBytes: number;
  readonly #stallCause: () => StallCause;
  /** Undefined unless outcomes wait for the archive. */
  readonly #gate: ArchiveGate | undefined;
  readonly #onEnd: OnEnd | undefined;
  #waiting: QueuedCall[] = [];
  /** The calls that were taken from the queue. Their changes may have been committed. */
  #taken: readonly QueuedCall[] = [];
  #unsettled = 0;
  #bytes = 0;
  /** When the cluster last made progress; Infinity while the executor is waiting only for its runner. */
  #progressAt = 0;
  /** The deadline of the request in flight. */
  #requestEndsAt = Number.NEGATIVE_INFINITY;
  #timer: { readonly at: number; readonly cancel: () => void } | undefined;
  #onEmpty: (() => void) | undefined;
  /** The number of the last call. */
  last = 0;
  /** How many calls have resolved, and how many have rejected. */
  readonly settled = { ok: 0, failed: 0 };

  constructor(
    clock: Clock,
    maxBytes: number,
    stallCause: () => StallCause = () => undefined,
    gate?: ArchiveGate,
    onEnd?: OnEnd,
  ) {
    this.#onEnd = onEnd;
    this.#gate = gate?.holdsOutput ? gate : undefined;
    this.#stallCause = stallCause;
    this.#clock = clock;
    this.#maxBytes = maxBytes;
  }

  /** Whether no call is unsettled. */
  get isEmpty(): boolean {
    return this.#unsettled === 0;
  }

  /** The queued calls, in order. Some may already be settled. */
  get waiting(): readonly QueuedCall[] {
    return this.#waiting;
  }

  /** The first queued call that is unsettled. */
  get first(): QueuedCall | undefined {
    return this.#waiting.find(isOpen);
  }

  /** The unsettled reads that precede all other queued calls. */
  leadingReads(count: number): QueuedCall[] {
    const waiting = this.#waiting;
    while (waiting[0]?.isSettled) waiting.shift();
    const end = waiting.findIndex((call, at) => at === count || !(call.isRead || call.isSettled));
    return waiting.slice(0, end < 0 ? count : end).filter(isOpen);
  }

  unsettled(): QueuedCall[] {
    return [...this.#taken, ...this.#waiting].filter(isOpen);
  }

  /** @throws RaftError `ERR_ABORTED`, `ERR_OVERLOADED`, or `ERR_INVALID_OPTION` for the signal. */
  add(call: QueuedCall): void {
    const { signal } = call.options;
    if (signal?.aborted) throw aborted(signal);
    call.submittedAt = this.#clock.now();
    if (this.#bytes + call.bytes > this.#maxBytes && !call.options.outlastsOverload) {
      const message = `${this.#bytes} bytes of calls are waiting already, of ${this.#maxBytes} allowed`;
      const thrown = callError("ERR_OVERLOADED", message);
      this.#count(call, { thrown });
      throw thrown;
    }
    if (signal !== undefined) {
      call.onAbort = () => this.#abandon(call, aborted(signal));
      whenAborted(signal, call.onAbort);
    }
    call.context = currentContext();
    call.number = ++this.last;
    this.#unsettled++;
    this.#bytes += call.bytes + CALL_BYTES;
    this.#waiting.push(call);
    this.#checkAt(call.submittedAt + timeoutOf(call));
  }

  /** Runs the precondition of the first call. */
  async admit(call: QueuedCall, session: Reader): Promise<void> {
    await call.precondition?.(session).catch((error: unknown) => this.reject(call, error));
    call.precondition = undefined;
  }

  /** Takes the first unsettled calls, up to the number `last` or a precondition. They stay taken until `putBack`. */
  take(count: number, last: number): readonly QueuedCall[] {
    invariant(
      this.#taken.every(({ isSettled }) => isSettled),
      () => "calls are taken while earlier ones are unsettled",
    );
    const waiting = this.#waiting;
    let end = 0;
    const isReady = (call: QueuedCall) => call.number <= last && (call.precondition === undefined || call.isSettled);
    while (end < count && end < waiting.length && isReady(waiting[end] as QueuedCall)) end++;
    this.#taken = waiting.splice(0, end).filter(isOpen);
    return this.#taken;
  }

  /** Requeues the unsettled taken calls from this position on. None of their changes can be committed. */
  putBack(from = 0): void {
    const open = this.#taken.slice(from).filter(isOpen);
    this.#taken = this.#taken.slice(0, from);
    if (open.length > 0) this.#waiting = open.concat(this.#waiting);
    if (this.isEmpty) this.#waiting = [];
  }

  /** Settles the first calls with these outcomes. */
  release(calls: readonly QueuedCall[], outcomes: readonly Outcome[]): void {
    for (let at = 0; at < outcomes.length; at++) this.settle(calls[at] as QueuedCall, outcomes[at]);
  }

  releasePeeked(calls: readonly QueuedCall[], peeked: Peeked): void {
    for (const [at, outcome, runMs] of peeked) this.settle(Object.assign(calls[at] as QueuedCall, { runMs }), outcome);
  }

  /** With `archive.wait: "all"`, the caller gets the outcome later, and the executor does not wait for that. */
  settle(call: QueuedCall, outcome: Outcome): void {
    if (!this.#remove(call)) return;
    if (this.#gate === undefined || isInternal(call)) this.#deliver(call, outcome);
    else {
      this.#gate.beforeOutput(call.options, this.#clock.now() - call.submittedAt, !call.isRead).then(
        () => this.#deliver(call, outcome),
        (error: unknown) => this.#deliverError(call, error),
      );
    }
  }

  reject(call: QueuedCall, error: unknown): void {
    if (this.#remove(call)) this.#deliverError(call, error);
  }

  /** Rejects a call with the error of a request to the cluster, which had its own timeout. */
  fail(call: QueuedCall, error: unknown): void {
    this.reject(call, error instanceof RaftError ? restated(error, timeoutOf(call)) : error);
  }

  /** Rejects a call that has caused the loss of its batch. */
  blame(call: QueuedCall, error: RaftError): void {
    const { code, message, cause } = error;
    const options = cause === undefined ? {} : { cause };
    this.reject(call, call.isBuiltin ? error : new RaftError(code, `${call.method}(): ${message}`, options));
  }

  /** Rejects the queued calls. */
  rejectWaiting(error: unknown): void {
    for (const call of this.#waiting.splice(0)) this.reject(call, error);
  }

  /** Suspends the default deadlines while the executor is waiting only for its runner. */
  async whilePaused<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#progressAt = Number.POSITIVE_INFINITY;
    try {
      return await work();
    } finally {
      this.progress();
    }
  }

  /** Restarts the default deadlines, `extraMs` from now. */
  progress(extraMs = 0): void {
    this.#progressAt = this.#clock.now() + extraMs;
  }

  /** The timeout for a request to the cluster: the time until the latest deadline among these calls. */
  timeoutFor(calls: readonly QueuedCall[]): number {
    const now = this.#clock.now();
    let latest = now;
    for (const call of calls) if (!call.isSettled) latest = Math.max(latest, this.#deadlineOf(call));
    this.#requestEndsAt = latest;
    return Math.ceil(latest - now);
  }

  /** The same for a series of requests. @param hasTimers whether they are also for timers, which have no deadline. */
  timeoutsOf(calls: readonly QueuedCall[], hasTimers: boolean): Timeouts {
    let extraMs = 0;
    return {
      timeoutMs: () => Math.max(this.timeoutFor(calls), hasTimers ? DEFAULT_OPTIONS.timeoutMs + extraMs : 0),
      progress: (ms = 0) => {
        extraMs = ms;
        this.progress(ms);
      },
    };
  }

  /** Rejects the overdue queued calls with the error of a failed request. */
  expire(error: RaftError): void {
    const now = this.#clock.now() + CHECK_MS;
    for (const call of this.#waiting) if (this.#deadlineOf(call) <= now) this.fail(call, error);
    this.#waiting = this.#waiting.filter(isOpen);
  }

  /** Resolves when no call is unsettled. */
  async drain(): Promise<void> {
    if (!this.isEmpty) await new Promise<void>((resolve) => (this.#onEmpty = resolve));
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #deadlineOf({ submittedAt, options }: QueuedCall): number {
    const { timeoutMs, patienceMs = DEFAULT_OPTIONS.timeoutMs, outlastsOutage } = options;
    if (outlastsOutage && this.#onEmpty === undefined) return this.#clock.now() + patienceMs;
    return timeoutMs === undefined ? Math.max(submittedAt, this.#progressAt) + patienceMs : submittedAt + timeoutMs;
  }

  /** Decoding a result may run the user's `decode`, which may fail on a result that another release has stored. */
  #deliver(call: QueuedCall, outcome: Outcome): void {
    if (hasThrown(outcome)) {
      this.#deliverError(call, outcome.thrown);
      return;
    }
    try {
      const result = resultOf(outcome, call.classes);
      this.settled.ok++;
      this.#count(call);
      call.resolve(result);
    } catch (cause) {
      const message = `${call.method}() has succeeded, but its result cannot be decoded: ${messageOf(cause)}`;
      this.#deliverError(call, new TypeError(message, { cause }));
    }
  }

  #deliverError(call: QueuedCall, error: unknown): void {
    this.settled.failed++;
    this.#count(call, { thrown: error });
    call.reject(error);
  }

  /** Only the calls of methods are activity, so that looking at an app is none. */
  #count(call: QueuedCall, failure?: Parameters<OnEnd>[2]): void {
    if (!call.isBuiltin) this.#onEnd?.(call, this.#clock.now() - call.submittedAt, failure);
  }

  /** @returns false if the call was settled before. */
  #remove(call: QueuedCall): boolean {
    if (call.isSettled) return false;
    call.isSettled = true;
    if (call.onAbort !== undefined) forgetAbort(call.options.signal, call.onAbort);
    this.#bytes -= call.bytes + CALL_BYTES;
    if (--this.#unsettled === 0) this.#onEmpty?.();
    return true;
  }

  #abandon(call: QueuedCall, cause: RaftError): void {
    this.reject(call, verdict(!call.isRead && this.#taken.includes(call), cause));
  }

  #checkAt(at: number): void {
    if (this.#timer !== undefined && this.#timer.at <= at) return;
    this.#timer?.cancel();
    this.#timer = { at, cancel: this.#clock.after(at - this.#clock.now(), () => void this.#check()) };
  }

  /** Rejects the calls that are overdue. */
  async #check(): Promise<void> {
    const now = this.#clock.now();
    // If the app has blocked its thread, timers fire before the replies that arrived in the meantime are read.
    await sleep(this.#clock, 0);
    this.#timer?.cancel();
    this.#timer = undefined;
    // Default deadlines may move closer again when a pause ends.
    let next = now + DEFAULT_OPTIONS.timeoutMs;
    for (const call of this.unsettled()) {
      const deadline = this.#deadlineOf(call);
      const due = Math.abs(deadline - this.#requestEndsAt) < SLACK_MS ? deadline + 2 * SLACK_MS : deadline;
      if (due <= now) this.#abandon(call, late("ERR_TIMEOUT", "no answer", timeoutOf(call), this.#stallCause()));
      else next = Math.min(next, due);
    }
    this.#waiting = this.#waiting.filter(isOpen);
    if (!this.isEmpty) this.#checkAt(Math.max(next, now + CHECK_MS));
  }
}

/** Whether it is a read that may be stale. */
export function isLocal({ isRead, options }: QueuedCall): boolean {
  return isRead && options.consistency === "local";
}

/** Whether it is a step of a start, a subscription or a migration, whose outcome the app does not see. */
function isInternal({ isBuiltin, method }: QueuedCall): boolean {
  return isBuiltin && INTERNAL.includes(method);
}

export function timeoutOf({ options }: QueuedCall): number {
  return options.timeoutMs ?? options.patienceMs ?? DEFAULT_OPTIONS.timeoutMs;
}

export function isOpen({ isSettled }: QueuedCall): boolean {
  return !isSettled;
}
