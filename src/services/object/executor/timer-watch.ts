import { type Clock, sleep } from "../../../base/time/clock.ts";
import { classIn } from "../common/object-names.ts";
import { timerName } from "../runner/runner.ts";
import { BULK_STEP, type Effect, type Head, type KeyedTimer, RENEW, RETRY, TIMER } from "../store/protocol.ts";
import { objectsIn } from "../store/work/work-protocol.ts";
import { ask } from "./store-reads.ts";
import { CHECK_OPTIONS, NEW_ENTRIES, type WatchedSession, watchOf } from "./store-watch.ts";

/** The pause between two waits for other executors' timers, in milliseconds. It bounds the queries while the log grows. */
const PAUSE_MS = 250;
/** The longest sleep before a timer. The wall clock may jump, and the machine may be suspended. Waking sends nothing. */
const RECHECK_MS = 1_000;

/** Tracks when an executor's next timer is due. The timers themselves are only in the store. */
export class TimerWatch {
  /** The classes whose timers this executor runs. */
  readonly classes: readonly string[];
  /** See `Work.crashed`. */
  readonly crashed = new Map<string, string>();
  readonly #clock: Clock;
  readonly #onFailure: (timer: KeyedTimer) => void;
  /** A lower bound on the due time of the first timer that this executor knows of, on the wall clock. */
  #nextDue = Number.POSITIVE_INFINITY;
  readonly #stopping = new AbortController();
  /** How many times `refresh` was called, and how many of those calls were followed by a read. */
  refreshes = 0;
  #refreshed = 0;
  /** Makes `follow` read the store again. */
  #recheck = () => {};

  /** @param onFailure called with each timer whose failure this executor has committed. */
  constructor(classes: readonly string[], clock: Clock, onFailure: (timer: KeyedTimer) => void) {
    this.classes = classes;
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  /** The time up to which timers are to run; undefined if none can be due. */
  get dueBy(): number | undefined {
    if (this.#stopping.signal.aborted) return undefined;
    if (this.#refreshed < this.refreshes) return this.#clock.wall();
    if (this.#nextDue === Number.POSITIVE_INFINITY) return undefined;
    const now = this.#clock.wall();
    return this.#nextDue <= now ? now : undefined;
  }

  /** For how many milliseconds an idle executor may sleep; undefined for no limit. */
  get sleepMs(): number | undefined {
    if (this.#nextDue === Number.POSITIVE_INFINITY) return undefined;
    return Math.min(this.#nextDue - this.#clock.wall(), RECHECK_MS);
  }

  /**
   * Learns of the timers that other executors set, until `stop`. It sends nothing while the log stands
   * still. Its reads are concurrent with the executor's commits, so they only ever lower the next due time.
   * @param onEarlier called when it has done so.
   */
  async follow(session: WatchedSession, onEarlier: () => void): Promise<void> {
    const { signal } = this.#stopping;
    const watch = watchOf(session);
    const query = { ask: "head", classes: this.classes } as const;
    this.#recheck = () => watch.notify(NEW_ENTRIES);
    while (this.classes.length > 0) {
      await sleep(this.#clock, PAUSE_MS, signal);
      if (signal.aborted) return;
      let checks = 0;
      const check = async () => {
        const { nextDue } = await ask<Head>(session, query, { ...CHECK_OPTIONS, signal });
        if (nextDue !== null && nextDue < this.#nextDue) {
          this.#nextDue = nextDue;
          onEarlier();
        }
        return ++checks > 1 || undefined;
      };
      // The next round tries again, and calls report the cluster's errors.
      await watch.until(NEW_ENTRIES, signal, check).catch(() => {});
    }
  }

  /** No timer is due from now on. */
  stop(): void {
    this.#stopping.abort();
  }

  /** Any timer may be due until the executor has read the store again. */
  refresh(): void {
    this.refreshes++;
  }

  /** Records a read of the due timers. @param refreshes as it was before that read. */
  refreshed(refreshes: number): void {
    this.#refreshed = refreshes;
  }

  /** Updates the next due time from the executor's read of the store. */
  read({ nextDue }: Head): void {
    const before = this.#nextDue;
    this.#nextDue = nextDue ?? Number.POSITIVE_INFINITY;
    // This read may be older than the last one of `follow`.
    if (this.#nextDue > before) this.#recheck();
  }

  /** Updates the schedule from the effects that this executor has committed. */
  committed(effects: readonly Effect[]): void {
    for (const effect of effects) {
      // Only the store knows whether a renewal has retried a failed run.
      if (effect[0] === RETRY || effect[0] === RENEW) this.#expect(effect[1], 0);
      if (effect[0] === BULK_STEP) for (const object of objectsIn(effect[2], "timer")) this.#expect(object, 0);
      if (effect[0] !== TIMER && effect[0] !== RENEW) continue;
      const [, object, key, timer] = effect;
      if (this.crashed.size > 0) this.crashed.delete(timerName(object, key));
      if (timer?.due != null) this.#expect(object, timer.due);
      if (timer?.error !== undefined) this.#onFailure([object, key, timer]);
    }
  }

  /** Postpones all timers after an error that an immediate retry would hit again. */
  postpone(): void {
    this.#refreshed = this.refreshes;
    this.#nextDue = Math.max(this.#nextDue, this.#clock.wall() + RECHECK_MS);
  }

  #expect(object: string, due: number): void {
    if (due < this.#nextDue && this.classes.includes(classIn(object))) this.#nextDue = due;
  }
}
