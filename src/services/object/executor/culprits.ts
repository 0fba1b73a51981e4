import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { type RunnerLost, timerName, type Work } from "../runner/runner.ts";
import type { CallQueue, QueuedCall } from "./call-queue.ts";
import type { Suspects } from "./suspects.ts";
import type { TimerWatch } from "./timer-watch.ts";

/** The first item fails once the runner's thread has died this many times in a row, with no item identified as the cause. */
const MAX_LOSSES = 3;

/** The timers and calls for which the runner was working. */
export interface Items extends Pick<Work, "timers" | "dueBy"> {
  readonly calls: readonly QueuedCall[];
}

/**
 * Decides which timer or call fails when a whole batch is lost: the runner's thread has died, the runner has thrown, or the
 * store has refused the commit. The others run again. If the culprit is not certain, they run one at a time.
 */
export class Culprits {
  readonly #queue: CallQueue;
  readonly #timers: TimerWatch;
  readonly #suspects: Suspects;
  /** The unexplained losses since an item last completed or failed. */
  #count = 0;

  constructor(queue: CallQueue, timers: TimerWatch, suspects: Suspects) {
    this.#queue = queue;
    this.#timers = timers;
    this.#suspects = suspects;
  }

  /** Handles the death of the runner's thread. */
  lost({ culprit, error }: RunnerLost, items: Items): void {
    if (culprit === "other" || (culprit !== "unknown" && this.#blame(items, culprit, error))) return;
    this.#suspects.add("serial", items, items.calls.at(-1)?.number);
    if (++this.#count >= MAX_LOSSES && !this.#blame(items, 0, error)) this.#timers.postpone();
  }

  /**
   * Handles an error that would recur if the same items ran again.
   * @param isSingle whether the batch had only the first of them.
   */
  failed(cause: unknown, items: Items, isSingle: boolean): void {
    const code = cause instanceof RaftError ? cause.code : "ERR_MACHINE_THREW";
    const error = new RaftError(code, `its changes cannot be committed: ${messageOf(cause)}`, { cause });
    const [timer] = items.timers;
    // Not even the timer's failure can be committed, so the cause lies elsewhere.
    if (isSingle && timer !== undefined && this.#timers.crashed.has(timerName(timer[0], timer[1])))
      this.#timers.postpone();
    else this.lost({ culprit: isSingle ? 0 : "unknown", error }, items);
  }

  /** Records that an item has completed. */
  progress(): void {
    this.#count = 0;
  }

  /** @returns false if no item has this position, as for a timer that its own batch has set. */
  #blame({ timers, calls }: Items, position: number, error: RaftError): boolean {
    const [timer, call] = [timers[position], calls[position - timers.length]];
    if (timer !== undefined) this.#timers.crashed.set(timerName(timer[0], timer[1]), error.message);
    else if (call !== undefined) this.#queue.blame(call, error);
    else return false;
    this.progress();
    return true;
  }
}
