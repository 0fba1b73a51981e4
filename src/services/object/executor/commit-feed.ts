import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import type { Clock } from "../../../base/time/clock.ts";
import { BULK_STEP, CHANGE_TASK, type Effect, ENTRY, EVENT, PAUSE, TASK } from "../store/protocol.ts";
import { objectsIn } from "../store/work/work-protocol.ts";

/** The topic of those who wait for events. That of a worker is its queue's pseudo-object. */
export const NEW_EVENTS = "events";
/** The topics of those who wait for entries of the history, and for erasures. */
export const NEW_HISTORY = "history";
export const ERASURES = "erasures";

/** @param topic undefined if anything may have changed. @param due when an added task is due, if that is all. */
export type CommitListener = (topic?: string, due?: number) => void;

/** Tells the waiters of a process what its own executor commits. */
export class CommitFeed {
  /** Whether no other executor commits, so that waiters need not ask the store. */
  readonly isComplete: boolean;
  readonly clock: Clock;
  /** With the function that ends each. */
  readonly #listeners = new Map<CommitListener, () => void>();
  #hasEnded = false;
  /** Replaced whenever the process learns of an erasure. What was read before that may be erased. */
  erasureEpoch: object = {};
  /** The store's number of erasures in the latest answer. */
  #erasures = 0;

  constructor(isComplete: boolean, clock: Clock) {
    this.isComplete = isComplete;
    this.clock = clock;
  }

  /**
   * Calls the listener at once, and after each commit.
   * @returns a promise that resolves when the executor stops or the signal is aborted; undefined if that has happened.
   */
  follow(listener: CommitListener, signal: AbortSignal | undefined): Promise<void> | undefined {
    if (this.#hasEnded || signal?.aborted) return undefined;
    return new Promise((resolve) => {
      const end = () => {
        this.#listeners.delete(listener);
        forgetAbort(signal, end);
        resolve();
      };
      this.#listeners.set(listener, end);
      whenAborted(signal, end);
      listener();
    });
  }

  /** @param effects undefined if a commit whose outcome was unknown has been applied. */
  committed(effects: readonly Effect[] | undefined): void {
    const hasErased = effects?.some((effect) => effect[0] === ENTRY && effect[2] === "erased");
    if (hasErased !== false) this.erasureEpoch = {};
    for (const listener of this.#listeners.keys()) {
      if (hasErased) listener(ERASURES);
      if (effects === undefined) listener();
      for (const effect of effects ?? []) {
        if (effect[0] === EVENT) listener(NEW_EVENTS);
        else if (effect[0] === ENTRY) listener(NEW_HISTORY);
        else if (effect[0] === TASK) listener(effect[1], effect[3]?.due ?? undefined);
        else if (effect[0] === CHANGE_TASK || effect[0] === PAUSE) listener(effect[1]);
        else if (effect[0] === BULK_STEP) for (const queue of objectsIn(effect[2], "task")) listener(queue);
      }
    }
  }

  /** Takes note of the number of erasures in an answer of the store. */
  sawErasures(count = 0): void {
    if (count !== this.#erasures) this.erasureEpoch = {};
    this.#erasures = count;
  }

  end(): void {
    this.#hasEnded = true;
    for (const end of this.#listeners.values()) end();
  }
}
