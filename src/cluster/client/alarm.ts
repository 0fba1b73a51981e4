import { types } from "node:util";
import { type Outcome, RaftError } from "../../base/errors/errors.ts";
import { messageOf } from "../../base/errors/thrown.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { MAX_SLEW } from "../../base/time/slew.ts";
import { Attempts, type AttemptsHost, BACKOFF_MS } from "./attempts.ts";
import type { Proposed, WatchOptions } from "./call-options.ts";
import type { Watch } from "./watch.ts";

/** How often the wall clock is read, in milliseconds. Timers notice neither that it is set nor a suspend. */
const WALL_CHECK_MS = 1_000;
/** A larger change of the wall clock, or of the log's lead over it, is a step. In milliseconds. */
const STEP_MS = 20;
const NEVER = Number.POSITIVE_INFINITY;

/** The options of `alarm`. */
export interface AlarmOptions<Result = unknown> extends WatchOptions {
  /**
   * Whether the command's result says that more of a backlog is due, so that no backoff follows. It must be false for a
   * command that made no progress. Otherwise that command is proposed without end. Default: never.
   */
  hasMore?(result: Result): boolean;
}

/** What an alarm needs from its client. */
export interface AlarmHost extends AttemptsHost {
  /** Proposes the alarm's command. */
  propose(): Promise<Proposed>;
  /** See `AlarmOptions.hasMore`. */
  hasMore(result: unknown): boolean;
}

/**
 * Proposes a command whenever the log's time reaches the answer to a query. It does one thing at a time, and asks afresh
 * after each proposal, so it never judges a proposal by an answer from before it.
 */
export class Alarm {
  readonly #host: AlarmHost;
  readonly #watch: Watch;
  /** The proposals that have not moved the answer, and the queries that have failed. */
  readonly #attempts: Attempts;
  /** The latest answer, in milliseconds since 1970. */
  due = NEVER;
  /** The answer for which the command was last proposed, until the answer is a later time. */
  #proposedFor: number | undefined;
  /** Whether the latest proposal threw, so that a later answer is no sign of progress. */
  #hasThrown = false;
  #isWaitingForTime = false;
  /** How far the log's time was ahead of the wall clock at the latest answer, and when that was, by `Clock.now`. */
  #lead = { ms: 0, at: 0 };
  /** The wall clock minus the monotonic one, when the alarm last asked afresh. */
  #wallBase = 0;

  constructor(host: AlarmHost, watch: Watch, query: unknown) {
    this.#host = host;
    this.#watch = watch;
    watch.onAhead = (ms) => {
      if (Math.abs(ms - this.#leadMs()) > STEP_MS) this.onClockSet();
      this.#lead = { ms, at: host.clock.now() };
    };
    this.#attempts = new Attempts("alarm", host, watch, query);
  }

  /** Whether its time has come, and it is not backing off. */
  get isRinging(): boolean {
    return !this.#attempts.isBackingOff && this.#remainingMs() <= 0;
  }

  /** Looks at the wall clock again, if it is waiting for its time. */
  onClockSet(): void {
    if (this.#isWaitingForTime) this.#watch.interrupt();
  }

  /** Resolves after the signal or the stop. It never rejects. */
  async run(): Promise<void> {
    while (!this.#attempts.isOver) {
      try {
        if (this.isRinging) await this.#ring();
        else await this.#wait();
      } catch (error) {
        this.#attempts.logFailure("query", error as RaftError);
        this.due = NEVER;
        this.#attempts.backOff();
      }
    }
  }

  /** Whether the wall clock has been set, which changes the log's lead. */
  get #hasStepped(): boolean {
    return Math.abs(this.#host.clock.wall() - this.#host.clock.now() - this.#wallBase) > STEP_MS;
  }

  /** Whether only a lag of the log's time delays the alarm, and that reading is old. Hosts may have stepped since. */
  get #mayHaveCaughtUp(): boolean {
    const { clock } = this.#host;
    const isOld = clock.now() - this.#lead.at >= WALL_CHECK_MS;
    return isOld && this.due <= clock.wall() && this.#remainingMs() > WALL_CHECK_MS;
  }

  /** How far the log's time is ahead of the wall clock by now. */
  #leadMs(): number {
    const { ms, at } = this.#lead;
    return Math.sign(ms) * Math.max(0, Math.abs(ms) - MAX_SLEW * (this.#host.clock.now() - at));
  }

  /** How long the log's time takes to reach the answer. It runs slow or fast until it agrees with the wall clock. */
  #remainingMs(): number {
    const byWall = this.due - this.#host.clock.wall();
    const lead = this.#leadMs();
    const slewed = (byWall - lead) / (1 - MAX_SLEW * Math.sign(lead));
    return lead > 0 ? Math.min(byWall, slewed) : Math.max(byWall, slewed);
  }

  async #ring(): Promise<void> {
    // A simulation skips no time while this timer is near.
    const cancel = this.#attempts.count === 0 ? this.#host.timer?.(BACKOFF_MS[1], () => {}) : undefined;
    const outcome = await this.#propose();
    await this.refresh().finally(cancel);
    if (this.#proposedFor === undefined || !this.#attempts.backOff() || this.#remainingMs() > 0) return;
    const problem =
      `the answer, ${this.due}, is still in the past after ${this.#attempts.count} proposals, so the ` +
      `command is now proposed every ${BACKOFF_MS[1]} ms. It must do what is due by context.time. If it works off a ` +
      "backlog in parts, pass the option hasMore";
    this.#attempts.logStuck(problem, outcome);
  }

  async #propose(): Promise<Outcome> {
    this.#proposedFor = this.due;
    try {
      const { result } = await this.#host.propose();
      this.#hasThrown = false;
      if (await this.#host.hasMore(result)) this.#onProgress();
      return "applied";
    } catch (cause) {
      const fromOption = () => new RaftError("ERR_INVALID_OPTION", messageOf(cause), { cause, outcome: "applied" });
      const error = cause instanceof RaftError ? cause : fromOption();
      this.#hasThrown ||= error.code === "ERR_MACHINE_THREW";
      this.#attempts.logFailure(error === cause ? "command" : "option hasMore", error);
      return error.outcome;
    }
  }

  /** Waits for another answer, and at most until the backoff ends or the time comes. */
  async #wait(): Promise<void> {
    const cancel = this.#attempts.setTimer() ?? this.#setTimer();
    this.#isWaitingForTime = !this.#attempts.isBackingOff;
    const found = await this.#watch.next().finally(() => {
      cancel?.();
      this.#isWaitingForTime = false;
    });
    if (found !== undefined) this.#onAnswer(found.answer);
    const isRetry = found === undefined && this.#attempts.isBackingOff;
    if (isRetry) this.#attempts.endBackoff();
    // A failed query leaves a backoff without a time.
    if (this.#hasStepped || this.#mayHaveCaughtUp || (isRetry && this.due === NEVER)) await this.refresh();
  }

  #setTimer(): (() => void) | undefined {
    const { clock, timer } = this.#host;
    const { interrupt } = this.#watch;
    if (this.due === NEVER) return undefined;
    const remainingMs = () => (this.#hasStepped ? 0 : this.#remainingMs());
    if (timer !== undefined) return timer(remainingMs(), interrupt);
    const arm = (): (() => void) =>
      clock.after(Math.min(WALL_CHECK_MS, remainingMs()), () => {
        if (remainingMs() <= 0 || this.#mayHaveCaughtUp) interrupt();
        else cancel = arm();
      });
    let cancel = arm();
    return () => cancel();
  }

  /** Asks afresh. @throws RaftError if the query fails, or its answer is no time. */
  async refresh(): Promise<void> {
    this.#wallBase = this.#host.clock.wall() - this.#host.clock.now();
    this.#watch.reset();
    const found = await this.#watch.next();
    if (found !== undefined) this.#onAnswer(found.answer);
  }

  #onAnswer(answer: unknown): void {
    this.due = this.#timeOf(answer);
    if (this.#proposedFor !== undefined && this.due <= this.#proposedFor) return;
    if (!this.#hasThrown || this.#remainingMs() > BACKOFF_MS[1]) this.#onProgress();
  }

  #onProgress(): void {
    this.#proposedFor = undefined;
    this.#hasThrown = false;
    this.#attempts.onProgress();
  }

  #timeOf(answer: unknown): number {
    const time = types.isDate(answer) ? answer.getTime() : (answer ?? NEVER);
    if (typeof time === "number" && !Number.isNaN(time)) return time;
    const expected = "the query to answer with milliseconds since 1970, a valid Date, or undefined or null for none";
    throw invalidOption(this.#attempts.name, expected, answer);
  }
}
