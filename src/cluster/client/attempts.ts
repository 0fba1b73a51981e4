import { inspect } from "node:util";
import { type Outcome, RaftError, type RaftErrorCode, type Warn } from "../../base/errors/errors.ts";
import { backoff } from "../../base/time/backoff.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { Watch } from "./watch.ts";

/** The backoff between attempts without progress, in milliseconds. */
export const BACKOFF_MS = [50, 5_000] as const;
/** After this many attempts without progress, a simulation may skip time again. A long advance would take hours. */
const MAX_SIMULATED_ATTEMPTS = 1_000;

/** What an alarm and an outbox need from their client. */
export interface AttemptsHost {
  readonly clock: Clock;
  readonly warn: Warn;
  /** See `Backend.alarmTimer`. */
  readonly timer: Clock["after"] | undefined;
  isStopped(): boolean;
}

/** The consecutive attempts of an alarm or an outbox that have made no progress: their backoff, and their warnings. */
export class Attempts {
  /** Identifies the alarm or the outbox in messages. */
  readonly name: string;
  readonly #host: AttemptsHost;
  readonly #watch: Watch;
  #count = 0;
  /** When the backoff ends, by `Clock.now`. Undefined without one. */
  #retryAt: number | undefined;
  /** The failures that were logged during these attempts. */
  readonly #logged = new Set<RaftErrorCode | "stuck">();

  constructor(kind: "alarm" | "outbox", host: AttemptsHost, watch: Watch, query: unknown) {
    const text = inspect(query, { breakLength: Number.POSITIVE_INFINITY, maxStringLength: 100, maxArrayLength: 10 });
    this.name = `${kind} ${text}`;
    this.#host = host;
    this.#watch = watch;
  }

  get count(): number {
    return this.#count;
  }

  get isBackingOff(): boolean {
    return this.#retryAt !== undefined;
  }

  /** Whether the signal is aborted, or the cluster has stopped. */
  get isOver(): boolean {
    return this.#watch.isOver || this.#host.isStopped();
  }

  onProgress(): void {
    this.#retryAt = undefined;
    this.#count = 0;
    this.#logged.clear();
  }

  /** Starts the next backoff. @returns whether it has the greatest length. */
  backOff(): boolean {
    const ms = backoff(BACKOFF_MS, this.#count++);
    this.#retryAt = this.#host.clock.now() + ms;
    return ms >= BACKOFF_MS[1];
  }

  /** Makes the watch's wait end with the backoff. @returns a function that cancels that; undefined without a backoff. */
  setTimer(): (() => void) | undefined {
    if (this.#retryAt === undefined) return undefined;
    const { clock, timer } = this.#host;
    const after = (this.#count < MAX_SIMULATED_ATTEMPTS && timer) || clock.after;
    return after(this.#retryAt - clock.now(), this.#watch.interrupt);
  }

  endBackoff(): void {
    this.#retryAt = undefined;
  }

  /** Warns once for each code. @param what has failed, such as `query`. */
  logFailure(what: string, cause: RaftError): void {
    const message = `${this.name}: the ${what} has failed, and is retried: ${cause.message}`;
    this.#warnOnce(cause.code, new RaftError(cause.code, message, { cause, outcome: cause.outcome }));
  }

  /** Warns once that the commands do not move the answer. */
  logStuck(problem: string, outcome: Outcome): void {
    this.#warnOnce("stuck", new RaftError("ERR_TIMEOUT", `${this.name}: ${problem}`, { outcome }));
  }

  #warnOnce(kind: RaftErrorCode | "stuck", warning: RaftError): void {
    if (this.isOver || this.#logged.has(kind)) return;
    this.#logged.add(kind);
    this.#host.warn(warning);
  }
}
