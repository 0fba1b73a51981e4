import { RaftError } from "../../base/errors/errors.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { FUNCTION, oneOf, required } from "../../base/options/option-types.ts";
import { performance } from "../../timers.ts";
import { checkArgument } from "./arguments.ts";
import { currentHost } from "./globals/host.ts";
import { preserve } from "./history-version.ts";
import { inspectShort } from "./inspect-short.ts";

const COMPLETE = strictOptions("complete: ", { outcome: required(oneOf("ok", "failed", "unknown")), output: true });

/** The name of a client. A client makes one call at a time. */
export type ClientId = string | number;

/**
 * The outcome of a call:
 * - `ok`: it took effect.
 * - `failed`: it did not take effect, and never will.
 * - `unknown`: it may have taken effect, or may still do so.
 */
export type OperationOutcome = "ok" | "failed" | "unknown";

/** One call of a client, with its result. */
export interface Operation<Input, Output> {
  readonly client: ClientId;
  readonly input: Input;
  /** The result of the call. Ignored unless the outcome is `ok`. */
  readonly output?: Output | undefined;
  /** When the call began, in nanoseconds. All clients must use the same clock. */
  readonly call: number;
  /**
   * When the call ended, in nanoseconds on the same clock; never before `call`. If the outcome is unknown, this is the
   * time when the client abandoned the call, or undefined; the operation may still take effect later.
   */
  readonly return?: number | undefined;
  readonly outcome: OperationOutcome;
}

/** A call in flight, to be passed to {@link History.complete}. */
export interface Invocation {
  readonly client: ClientId;
}

/** How a call ended. */
export type Completion<Output> =
  { readonly outcome: "ok"; readonly output?: Output } | { readonly outcome: "failed" | "unknown" };

/**
 * Records clients' calls and their results, for `checkLinearizable`. A call that is never completed has an unknown
 * outcome. Times are in nanoseconds since the history was created.
 *
 * Callers may change inputs and outputs afterwards: an operation gives the original object while that is unchanged,
 * and otherwise a copy from when it was recorded. Private state is not copied; a copy's methods read the original's.
 * To change what is checked, assign to an operation's `input` or `output`.
 */
export class History<Input, Output> implements Iterable<Operation<Input, Output>> {
  readonly #clock: () => bigint;
  readonly #origin: bigint;
  readonly #operations: Operation<Input, Output>[] = [];
  /** The calls in flight, with their positions in `#operations`. */
  readonly #open = new Map<Invocation, number>();
  /** The clients of these calls. */
  readonly #busy = new Set<ClientId>();

  /** @param clock a monotonic clock, in nanoseconds. Default: based on this thread's `performance.now()`, and within `clock.run` on the cluster's time. */
  constructor(clock: () => bigint = callersClock()) {
    this.#clock = clock;
    this.#origin = clock();
  }

  /** All calls, in the order in which they began. */
  get operations(): readonly Operation<Input, Output>[] {
    return this.#operations;
  }

  [Symbol.iterator](): Iterator<Operation<Input, Output>> {
    return this.#operations[Symbol.iterator]();
  }

  /**
   * Records the start of a call. Call this before sending anything.
   * @throws RaftError `ERR_INVALID_HISTORY` if the client's previous call is still in flight.
   */
  invoke(client: ClientId, input: Input): Invocation {
    if (this.#busy.has(client)) {
      throw invalid(`client ${inspectShort(client)} begins a call before its previous one is completed`);
    }
    const invocation = { client };
    this.#busy.add(client);
    this.#open.set(invocation, this.#operations.length);
    const operation = Object.assign(preserve({ client }, "input", input), { call: this.#now(), outcome: "unknown" });
    this.#operations.push(operation as Operation<Input, Output>);
    return invocation;
  }

  /**
   * Records the end of a call. Call this as soon as the reply arrives.
   * @throws RaftError `ERR_INVALID_HISTORY` if the call was already completed, or belongs to another history.
   */
  complete(invocation: Invocation, completion: Completion<Output>): void {
    COMPLETE.check(completion);
    const at = this.#open.get(invocation);
    const operation = at === undefined ? undefined : this.#operations[at];
    if (at === undefined || operation === undefined) throw invalid("cannot complete a call that is not in flight");
    this.#open.delete(invocation);
    this.#busy.delete(invocation.client);
    const completed = Object.defineProperties({}, Object.getOwnPropertyDescriptors(operation)) as typeof operation;
    preserve(completed, "output", completion.outcome === "ok" ? completion.output : undefined);
    this.#operations[at] = Object.assign(completed, { return: this.#now(), outcome: completion.outcome });
  }

  /**
   * Runs a call and records it. If `perform` resolves, the outcome is `ok` and the resolved value is the output. If it
   * rejects with a RaftError whose outcome is `not-applied`, the outcome is `failed`. After any other error the outcome
   * is `unknown`, because a state machine may have changed its state before it threw.
   * @throws whatever `perform` rejects with.
   */
  async record(client: ClientId, input: Input, perform: () => Promise<Output>): Promise<Output> {
    checkArgument("record: perform", perform, FUNCTION);
    const invocation = this.invoke(client, input);
    try {
      const output = await perform();
      this.complete(invocation, { outcome: "ok", output });
      return output;
    } catch (error) {
      const isFailed = error instanceof RaftError && error.outcome === "not-applied";
      this.complete(invocation, { outcome: isFailed ? "failed" : "unknown" });
      throw error;
    }
  }

  #now(): number {
    return Number(this.#clock() - this.#origin);
  }
}

/**
 * A clock that advances with that of its caller, real or virtual. Each reading is later than the one before, so events keep
 * their order when the callers' clocks differ, and when virtual time stands still.
 */
function callersClock(): () => bigint {
  const offsets = new WeakMap<() => number, bigint>();
  let last = 0n;
  return () => {
    const { now } = currentHost() ?? performance;
    const reading = BigInt(Math.round(now() * 1e6));
    const time = reading + (offsets.get(now) ?? -reading);
    last = time > last ? time : last + 1n;
    offsets.set(now, last - reading);
    return last;
  };
}

function invalid(message: string): RaftError {
  return new RaftError("ERR_INVALID_HISTORY", message);
}
