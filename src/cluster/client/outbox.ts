import { RaftError } from "../../base/errors/errors.ts";
import { messageOf } from "../../base/errors/thrown.ts";
import { isEqual } from "../../base/is-equal.ts";
import { sleep } from "../../base/time/clock.ts";
import { decode, pack } from "../../machine/codec/codec.ts";
import { Attempts, type AttemptsHost, BACKOFF_MS } from "./attempts.ts";
import type { Watch } from "./watch.ts";

/** What an outbox needs from its client. */
export interface OutboxHost extends AttemptsHost {
  /** The app's function. It returns the command, or undefined for none. */
  handle(item: unknown): unknown;
  /** Applies a command exactly once. It outlasts any outage, so that none makes the function run again. */
  propose(command: unknown): Promise<unknown>;
  /** See `SessionHost.stopped`. */
  readonly stopped: AbortSignal;
}

/**
 * Calls a function for each answer to a query, and proposes what that returns. It does one thing at a time, and asks afresh
 * after each command, so it never handles an answer from before that.
 */
export class Outbox {
  readonly #host: OutboxHost;
  readonly #watch: Watch;
  readonly #attempts: Attempts;
  /** The latest answer. Undefined if there is nothing to do. */
  #item: unknown;

  constructor(host: OutboxHost, watch: Watch, query: unknown) {
    this.#host = host;
    this.#watch = watch;
    this.#attempts = new Attempts("outbox", host, watch, query);
  }

  /** Resolves after the signal or the stop. It never rejects. */
  async run(): Promise<void> {
    const attempts = this.#attempts;
    while (!attempts.isOver) {
      try {
        if (attempts.isBackingOff) await this.#waitForRetry();
        else if (this.#item === undefined) await this.#waitForItem();
        else await this.#deliver(this.#item);
      } catch (error) {
        attempts.logFailure("query", error as RaftError);
        attempts.backOff();
      }
    }
  }

  /** Asks afresh. @throws RaftError if the query fails. */
  refresh(): Promise<void> {
    this.#watch.reset();
    return this.#waitForItem();
  }

  async #waitForItem(): Promise<void> {
    this.#item = (await this.#watch.next())?.answer;
    if (this.#item === undefined) this.#attempts.onProgress();
  }

  /** Another answer does not end the backoff. It may change with every command, while the function still fails. */
  async #waitForRetry(): Promise<void> {
    const cancel = this.#attempts.setTimer();
    try {
      while ((await this.#watch.next()) !== undefined);
    } finally {
      cancel?.();
    }
    this.#attempts.endBackoff();
    await this.refresh();
  }

  async #deliver(item: unknown): Promise<void> {
    const attempts = this.#attempts;
    // The function may change its argument.
    const before = decode(pack(item));
    if (!(await this.#attempt(item))) return void attempts.backOff();
    await this.refresh();
    if (!isEqual(before, this.#item)) return attempts.onProgress();
    if (!attempts.backOff()) return;
    const problem =
      `the answer is still the same after ${attempts.count} calls of the function, which is now called every ` +
      `${BACKOFF_MS[1]} ms. It must return a command that removes the item. Give equal items different ids`;
    attempts.logStuck(problem, "applied");
  }

  /** @returns whether the function and its command have both succeeded. */
  async #attempt(item: unknown): Promise<boolean> {
    let command: unknown;
    try {
      command = await this.#host.handle(item);
    } catch (cause) {
      this.#attempts.logFailure("function", new RaftError("ERR_OUTBOX_THREW", messageOf(cause), { cause }));
      return false;
    }
    try {
      if (command !== undefined) await this.#propose(command);
      return true;
    } catch (error) {
      this.#attempts.logFailure("command", error as RaftError);
      return false;
    }
  }

  /** The item has been handled, so its command follows even after the signal, and waits for room among the calls. */
  async #propose(command: unknown): Promise<void> {
    const { clock, stopped } = this.#host;
    while (!stopped.aborted) {
      try {
        await this.#host.propose(command);
        return;
      } catch (error) {
        if ((error as RaftError).code !== "ERR_OVERLOADED") throw error;
      }
      await sleep(clock, BACKOFF_MS[0], stopped);
    }
  }
}
