import { tagged } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { type Clock, NODE_CLOCK, sleep } from "../../base/time/clock.ts";

/** A step fails after this long without progress, or after `STALL_ELECTIONS` election timeouts if that is longer. */
const STALL_MS = 30_000;
const STALL_ELECTIONS = 20;
/** The pause between two attempts grows by a millisecond each time, up to this. */
const MAX_PAUSE_MS = 20;
/**
 * One attempt counts for at most this long, so that an operation does not time out because the process was suspended.
 */
const MAX_COUNTED_MS = 1_000;

/** The end of the message of an operation that has timed out. */
export const MAY_BE_REPEATED = ". The call may be repeated";

/** What ends an {@link Operation} early. */
export interface Limits {
  /** Ends it with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /** Ends it with `ERR_TIMEOUT` this many milliseconds after the call. Default: no limit while it makes progress. */
  readonly timeoutMs?: number | undefined;
}

/** What an attempt is waiting for: the end of "waiting for …", or a peer to catch up. Undefined if it has succeeded. */
export type Obstacle = string | { readonly behind: string } | undefined;

/** How long an operation usually waits without progress, in a cluster with these election timeouts. */
export function stallMsOf(electionMs: readonly [min: number, max: number]): number {
  return Math.max(STALL_MS, STALL_ELECTIONS * electionMs[1]);
}

/** One run of a procedure in the supervisor's thread. It can be cancelled at any wait. */
export class Operation {
  /** Whether one of its requests may be in a log, where it can take effect without the operation. */
  mayTakeEffect = false;
  readonly name: string;
  readonly #stallMs: number;
  readonly #clock: Clock;
  readonly #onEnd = new Set<(error: RaftError) => void>();
  readonly #release: () => void;
  #error: RaftError | undefined;
  #awaited: NonNullable<Obstacle> = "earlier changes";

  /**
   * @param name what is being done, such as "adding p4".
   * @param stallMs how long {@link until} waits without progress.
   */
  constructor(
    name: string,
    { signal, timeoutMs = Number.POSITIVE_INFINITY }: Limits,
    stallMs: number,
    clock = NODE_CLOCK,
  ) {
    this.name = name;
    this.#stallMs = stallMs;
    this.#clock = clock;
    const abort = () => this.end(new RaftError("ERR_ABORTED", `${name} was aborted`, { outcome: "unknown" }));
    const expire = () => this.end(this.#late(`did not finish within ${timeoutMs} ms`));
    const cancelTimer = Number.isFinite(timeoutMs) ? clock.after(timeoutMs, expire) : undefined;
    signal?.addEventListener("abort", abort);
    this.#release = () => {
      cancelTimer?.();
      signal?.removeEventListener("abort", abort);
    };
    if (signal?.aborted) abort();
  }

  /** Makes all its waits reject with this error, now and later. */
  end(error: RaftError): void {
    this.#error ??= error;
    this.#release();
    for (const reject of this.#onEnd) reject(this.#error);
  }

  /** Call this when the procedure has returned. */
  close(): void {
    this.#release();
  }

  /** @throws RaftError the error with which the operation was ended, if it was. */
  check(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  /** The error with which the procedure refuses to continue. */
  refusal(why: string): RaftError {
    if (!this.mayTakeEffect) return new RaftError("ERR_MEMBERSHIP", `${this.name} was refused: ${why}`);
    const message = `${this.name} has begun and may still take effect, but cannot finish now: ${why}`;
    return new RaftError("ERR_MEMBERSHIP", message, { outcome: "unknown" });
  }

  /** Settles like the promise, unless the operation is ended first. */
  wait<Value>(promise: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.#onEnd.add(reject);
      if (this.#error !== undefined) reject(this.#error);
      promise.then(resolve, reject).finally(() => this.#onEnd.delete(reject));
    });
  }

  /**
   * Repeats an attempt until it succeeds.
   * @param progress a number that changes while waiting is worthwhile.
   * @throws RaftError `ERR_TIMEOUT` after `stallMs` without progress, and whatever the attempt throws.
   */
  async until(attempt: () => Obstacle | Promise<Obstacle>, progress = () => 0): Promise<void> {
    let seen = progress();
    let stalledMs = 0;
    for (let round = 1; ; round++) {
      this.check();
      const began = this.#clock.now();
      const awaited = await this.wait(Promise.resolve(attempt()));
      if (awaited === undefined) return;
      this.#awaited = awaited;
      if (stalledMs > this.#stallMs) throw this.#late(`made no progress for ${this.#stallMs} ms`);
      await this.wait(sleep(this.#clock, Math.min(round, MAX_PAUSE_MS)));
      const now = progress();
      stalledMs = now === seen ? stalledMs + Math.min(this.#clock.now() - began, MAX_COUNTED_MS) : 0;
      seen = now;
    }
  }

  #late(how: string): RaftError {
    const awaited = this.#awaited;
    const what = typeof awaited === "string" ? awaited : `${awaited.behind} to catch up`;
    const message = `${this.name} ${how}: it was waiting for ${what}${MAY_BE_REPEATED}`;
    const error = new RaftError("ERR_TIMEOUT", message, { outcome: "unknown" });
    return typeof awaited === "string" ? error : tagged(error, "peer-behind");
  }
}

/** Runs procedures one after the other. */
export class OperationQueue {
  #idle = Promise.resolve();

  /** Resolves when the procedures that are queued now are over. */
  get idle(): Promise<void> {
    return this.#idle;
  }

  /** Runs a procedure when the earlier ones are over. If its operation ends first, the later ones still wait for those. */
  run<Result>(operation: Operation, procedure: () => Promise<Result>): Promise<Result> {
    const earlier = this.#idle;
    const result = operation.wait(earlier).then(procedure);
    const afterEarlier = () => earlier;
    this.#idle = result.then(afterEarlier, afterEarlier);
    return result;
  }
}
