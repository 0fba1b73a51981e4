import { invariant, type RaftError } from "../../base/errors/errors.ts";
import { Numbered } from "../../base/numbered.ts";
import { forgetAbort } from "../../base/time/abort.ts";
import { CallMeter, type CallOutcome } from "../monitoring/meter.ts";
import type { Call } from "./call.ts";
import { callError } from "./call-errors.ts";

/** Counted for each call beside its own bytes, so that `maxPendingBytes` also bounds the number of small calls. */
export const CALL_OVERHEAD_BYTES = 256;

/** The calls that are not done, in the order of their submission, and the memory of those that a caller awaits. */
export class PendingCalls {
  /** Two clients of one process may share it. */
  meter = new CallMeter();
  readonly #calls = new Numbered<Call>();
  readonly maxBytes: number;
  #count = 0;
  #total = 0;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** The number of the app's requests that await an answer. */
  get count(): number {
    return this.#count;
  }

  /** The number of all requests that the app has made. */
  get total(): number {
    return this.#total;
  }

  /** The size of those that await an answer, as `maxPendingBytes` counts it. */
  get bytes(): number {
    return this.#bytes + CALL_OVERHEAD_BYTES * this.#count;
  }

  /** The error for a call that would exceed the limit; undefined if it fits, or is alone: a session's header adds to its size. */
  overloaded(call: Call): RaftError | undefined {
    if (call.weight === 0 || this.#count === 0 || this.bytes + call.bytes <= this.maxBytes) return undefined;
    const message = `${this.bytes} bytes of calls are waiting already, of ${this.maxBytes} allowed`;
    return callError("ERR_OVERLOADED", message);
  }

  add(call: Call): void {
    call.place = this.#calls.add(call);
    this.#count += call.weight;
    this.#total += call.weight;
    if (call.weight > 0) this.#bytes += call.bytes;
  }

  /** Detaches the caller, who is about to get the outcome. The call stays until {@link remove}. */
  detach(call: Call, outcome: CallOutcome): void {
    invariant(call.isAwaited, () => "a call is settled twice");
    call.resolve = call.reject = undefined;
    if (call.onAbort !== undefined) forgetAbort(call.options.signal, call.onAbort);
    if (call.weight === 0) return;
    this.#count -= call.weight;
    this.#bytes -= call.bytes;
    this.meter.settled(call.isCommand ? "propose" : "query", outcome, call.startedAt);
  }

  remove(call: Call): void {
    call.state = "done";
    const taken = this.#calls.take(call.place);
    invariant(taken === call, () => "a call that is not pending is removed");
  }

  /** A copy of the list, so that callers may run while it is traversed. */
  all(): Call[] {
    return this.#calls.values();
  }
}
