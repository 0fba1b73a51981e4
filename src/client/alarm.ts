import { inspect, types } from "node:util";
import { backoff } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { RaftError, type RaftErrorCode } from "../base/errors.ts";
import { invalidOption } from "../base/invalid-option.ts";
import type { Warn } from "../base/option-names.ts";
import type { Watch } from "./watch.ts";

/** The backoff between proposals that do not move the answer, and between failed queries, in milliseconds. */
const BACKOFF_MS = [50, 5_000] as const;
/** How often the wall clock is read, in milliseconds. Timers notice neither that it is set nor a suspend. */
const WALL_CHECK_MS = 1_000;
const NEVER = Number.POSITIVE_INFINITY;

/** What an alarm needs from its client. */
export interface AlarmHost {
  readonly clock: Clock;
  readonly warn: Warn;
  /** See `Backend.alarmTimer`. */
  readonly timer: Clock["after"] | undefined;
  isStopped(): boolean;
  /** Proposes the alarm's command. */
  propose(): Promise<unknown>;
}

/**
 * Proposes a command whenever the time that a query answers has come. It does one thing at a time, and asks afresh after
 * each proposal, so it never judges a proposal by an answer from before it.
 */
export class Alarm {
  readonly #host: AlarmHost;
  readonly #watch: Watch;
  /** Identifies the alarm in messages. */
  readonly #name: string;
  /** The latest answer, in milliseconds since 1970. */
  #due = NEVER;
  /** The answer for which the command was last proposed, until the answer is a later time. */
  #proposedFor: number | undefined;
  /** The consecutive proposals that have not moved the answer, and the consecutive queries that have failed. */
  #attempts = 0;
  /** When the backoff ends, by `Clock.now`. Undefined without one. */
  #retryAt: number | undefined;
  #isWaitingForTime = false;
  /** The failures that were logged during these attempts. */
  readonly #logged = new Set<RaftErrorCode | "stuck">();

  constructor(host: AlarmHost, watch: Watch, query: unknown) {
    this.#host = host;
    this.#watch = watch;
    this.#name = `alarm ${inspect(query, { breakLength: NEVER, maxStringLength: 100, maxArrayLength: 10 })}`;
  }

  /** Whether its time has come, and it is not backing off. */
  get isRinging(): boolean {
    return this.#retryAt === undefined && this.#due <= this.#host.clock.wall();
  }

  /** Looks at the wall clock again, if it is waiting for its time. */
  onClockSet(): void {
    if (this.#isWaitingForTime) this.#watch.interrupt();
  }

  /** Waits for the first answer. @throws RaftError if the query fails, or its answer is no time. */
  async start(): Promise<void> {
    const found = await this.#watch.next();
    if (found !== undefined) this.#due = this.#timeOf(found.answer);
  }

  /** Resolves after the signal or the stop. It never rejects. */
  async run(): Promise<void> {
    while (!this.#isOver) {
      try {
        if (this.isRinging) await this.#ring();
        else await this.#wait();
      } catch (error) {
        this.#logFailure("query", error as RaftError);
        this.#due = NEVER;
        this.#backOff();
      }
    }
  }

  get #isOver(): boolean {
    return this.#watch.isOver || this.#host.isStopped();
  }

  async #ring(): Promise<void> {
    this.#proposedFor = this.#due;
    await this.#host.propose().catch((error: RaftError) => this.#logFailure("command", error));
    await this.#refresh();
    if (this.#proposedFor === undefined || this.#backOff() < BACKOFF_MS[1]) return;
    const message =
      `${this.#name}: the answer, ${this.#due}, is still in the past after ${this.#attempts} proposals. The command ` +
      `must do what is due by context.time, and is now proposed every ${BACKOFF_MS[1]} ms`;
    this.#warnOnce("stuck", new RaftError("ERR_TIMEOUT", message));
  }

  /** Waits for another answer, and at most until the backoff ends or the time comes. */
  async #wait(): Promise<void> {
    const cancel = this.#setTimer();
    this.#isWaitingForTime = this.#retryAt === undefined;
    const found = await this.#watch.next().finally(() => {
      cancel?.();
      this.#isWaitingForTime = false;
    });
    if (found !== undefined) return this.#onAnswer(found.answer);
    if (this.#retryAt === undefined) return;
    this.#retryAt = undefined;
    // Only a failed query leaves a backoff without a time.
    if (this.#due === NEVER) await this.#refresh();
  }

  #setTimer(): (() => void) | undefined {
    const { clock, timer } = this.#host;
    const { interrupt } = this.#watch;
    if (this.#retryAt !== undefined) return clock.after(this.#retryAt - clock.now(), interrupt);
    if (this.#due === NEVER) return undefined;
    if (timer !== undefined) return timer(this.#due - clock.wall(), interrupt);
    return atWallTime(clock, this.#due, interrupt);
  }

  async #refresh(): Promise<void> {
    this.#watch.reset();
    const found = await this.#watch.next();
    if (found !== undefined) this.#onAnswer(found.answer);
  }

  #onAnswer(answer: unknown): void {
    this.#due = this.#timeOf(answer);
    if (this.#proposedFor !== undefined && this.#due <= this.#proposedFor) return;
    this.#proposedFor = this.#retryAt = undefined;
    this.#attempts = 0;
    this.#logged.clear();
  }

  /** Starts the next backoff. @returns its length. */
  #backOff(): number {
    const ms = backoff(BACKOFF_MS, this.#attempts++);
    this.#retryAt = this.#host.clock.now() + ms;
    return ms;
  }

  #timeOf(answer: unknown): number {
    const time = types.isDate(answer) ? answer.getTime() : (answer ?? NEVER);
    if (typeof time === "number" && !Number.isNaN(time)) return time;
    const expected = "the query to answer with milliseconds since 1970, a valid Date, or undefined or null for none";
    throw invalidOption(this.#name, expected, answer);
  }

  #logFailure(what: "query" | "command", cause: RaftError): void {
    const message = `${this.#name}: the ${what} has failed, and is retried: ${cause.message}`;
    this.#warnOnce(cause.code, new RaftError(cause.code, message, { cause }));
  }

  #warnOnce(kind: RaftErrorCode | "stuck", warning: RaftError): void {
    if (this.#isOver || this.#logged.has(kind)) return;
    this.#logged.add(kind);
    this.#host.warn(warning);
  }
}

/** Runs a task once the wall clock shows a time. @returns a function that cancels it. */
function atWallTime(clock: Clock, time: number, task: () => void): () => void {
  const arm = (): (() => void) =>
    clock.after(Math.min(WALL_CHECK_MS, time - clock.wall()), () => {
      if (clock.wall() >= time) task();
      else cancel = arm();
    });
  let cancel = arm();
  return () => cancel();
}
