import type { Clock } from "../../../base/time/clock.ts";
import { clearTimeout, queueMicrotask, setImmediate, setTimeout } from "../../../timers.ts";
import { hosts } from "../globals/host.ts";
import type { EventQueue } from "../simulator/event-queue.ts";
import { BEGIN_MS } from "../simulator/sim-clock.ts";

/** The most virtual time that passes before the event loop gets a turn. */
const SLICE_MS = 1_000;
/** After this many `settleMs` without a new call, the pending ones count as stalled. */
const STALLED = 3;
/** After this many `settleMs`, a call without a deadline is abandoned even while other calls keep coming. */
const STARVED = 12;
/** Slow writes postpone a skip by at most this long, since a cluster with slow disks may never come to rest. */
const MAX_BUSY_MS = 600_000;
/** The real time in which a test may still come to the aid of stalled calls, since it may be awaiting something else. */
const GRACE_MS = 2_000;

/** Something that a test awaits, other than a timer. Times are those of {@link VirtualTime.now}. */
export interface Awaited {
  readonly since: number;
  /** When it ends by itself; Infinity if never. */
  readonly deadline: number;
  /** Rejects it, because it can never succeed. */
  abandon(): void;
}

export interface VirtualTimeOptions {
  readonly queue: EventQueue;
  /** How long the simulated system needs to come to rest, in milliseconds. Time beyond that is skipped. */
  readonly settleMs: number;
  /** Runs the queue's events up to the time `until`, or until `isDone` returns true after one of them. */
  run(until: number, isDone: () => boolean): void;
  /** Whether `awaited` has any items, or a watch has news on its way. It is asked at every turn. */
  isAwaited(): boolean;
  awaited(): readonly Awaited[];
  /** When the latest slow write ends, in the queue's time. The system begins to settle only then. */
  busyUntil(): number;
  /** Moves the system's wall clocks forward. */
  onSkip(ms: number): void;
  /** Whether the test may be waiting for something that needs time, but does not move it. */
  mayHang(): boolean;
  /** Called once, when that has lasted a real second. */
  onHang(): void;
}

interface Timer {
  readonly at: number;
  readonly task: () => void;
}

/**
 * Drives a simulation for asynchronous code. Time moves while a timer of `clock` is set or something is awaited, as
 * Node's event loop runs while it has references.
 *
 * Events run in slices. A slice ends with the first event that concerns the asynchronous code, and the next begins after
 * all promises have run that could. So the seed alone decides the order, whatever else the process does meanwhile.
 */
export class VirtualTime {
  /** Its timers keep time moving. */
  readonly clock: Clock;
  /** The same clock, with timers that fire only while something else keeps time moving. */
  readonly background: Clock;
  /** What `faults.clock` adds to the wall clock, in milliseconds. */
  wallOffsetMs = 0;
  readonly #options: VirtualTimeOptions;
  readonly #timers = new Set<Timer>();
  readonly #userTimers = new Set<Timer>();
  readonly #backgroundTimers = new Set<Timer>();
  readonly #alarmTimers = new Set<Timer>();
  /** The tasks that run when this slice has ended. */
  readonly #due: (() => void)[] = [];
  /** How far `now` is ahead of the queue. */
  #skipped = 0;
  /** When a timer that keeps time moving was last set or fired. */
  #timerAt = 0;
  /** When `wake` was last called. */
  #wokenAt = 0;
  /** When the awaited calls are next examined. */
  #examineAt = 0;
  #isRunning = false;
  #standsStill = false;
  #hasHung = false;
  #grace: NodeJS.Timeout | undefined;

  constructor(options: VirtualTimeOptions) {
    this.#options = options;
    this.background = this.#clockWith((ms, task) => this.#set(this.#backgroundTimers, ms, task));
    this.clock = this.#clockWith((ms, task) => this.#setAndWake(this.#timers, ms, task));
  }

  /** Milliseconds since the start, including those that were skipped. */
  get now(): number {
    return this.fromQueueTime(this.#options.queue.now);
  }

  /** Converts a recent time of the queue, which the peers' monotonic clocks show, to that of {@link now}. */
  fromQueueTime(at: number): number {
    return at + this.#skipped;
  }

  /** Must be called whenever `mayHang` may have become true. */
  watchForHang(): void {
    const { isAwaited, mayHang, onHang } = this.#options;
    if (this.#isRunning || this.#hasHung || isAwaited() || !mayHang()) return;
    clearTimeout(this.#grace);
    this.#grace = setTimeout(() => {
      this.#hasHung = mayHang();
      if (this.#hasHung) onHang();
    }, GRACE_MS / 2);
  }

  /** Must be called whenever something new is awaited, or has ended for a reason outside the simulation. */
  wake(): void {
    this.#wokenAt = this.now;
    if (this.#isRunning) return;
    this.#isRunning = true;
    clearTimeout(this.#grace);
    // The simulation is no part of the `clock.run` that wakes it.
    hosts.run(undefined, () => setImmediate(this.#turn));
  }

  /**
   * Sets a timer of the test's own code, which keeps time moving. It may be a timeout around calls, so time is not skipped
   * towards it while calls keep coming, or past the deadline of one. @returns a function that cancels it.
   */
  setUserTimer(ms: number, task: () => void): () => void {
    return this.#setAndWake(this.#userTimers, ms, task);
  }

  /** Sets a timer that does not keep time moving, but that is never skipped. @returns a function that cancels it. */
  setAlarmTimer(ms: number, task: () => void): () => void {
    return this.#set(this.#alarmTimers, Math.max(1, ms), () => {
      this.#timerAt = this.now;
      task();
    });
  }

  /** Stops time during real work, such as loading a module, whose duration must not decide anything. Calls must not overlap. */
  async standStill<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#standsStill = true;
    try {
      return await hosts.run(undefined, work);
    } finally {
      this.#standsStill = false;
      this.wake();
    }
  }

  /** Ends the slice after the current event, and then runs the task. Tasks run in order. */
  emit(task: () => void): void {
    this.#due.push(task);
  }

  readonly #turn = (): void => {
    const { queue, settleMs, run, isAwaited } = this.#options;
    if (this.#standsStill) {
      this.#isRunning = false;
      return;
    }
    if (this.#timers.size > 0) this.#skipTowardsTimer();
    else if (this.#userTimers.size > 0) this.#skipTowardsUserTimer();
    else if (!isAwaited() || !this.#examine()) {
      this.#isRunning = false;
      this.watchForHang();
      return;
    }
    setImmediate(this.#turn);
    const untilSettled = this.#timerAt + settleMs - this.now;
    run(
      queue.now + (untilSettled > 0 ? Math.min(SLICE_MS, untilSettled + 1e-3) : SLICE_MS),
      () => this.#due.length > 0,
    );
    for (const task of this.#due.splice(0)) task();
  };

  /** The time without timers and slow writes, counted from `since` at the earliest. */
  #quietMs(since = 0): number {
    const from = Math.max(since, this.#timerAt);
    return this.now - Math.max(from, Math.min(this.fromQueueTime(this.#options.busyUntil()), from + MAX_BUSY_MS));
  }

  #skipTowardsTimer(): void {
    if (this.#quietMs() < this.#options.settleMs) return;
    this.#skipTowards(earliest([...this.#timers, ...this.#userTimers].map(({ at }) => at)));
  }

  #skipTowardsUserTimer(): void {
    if (this.#quietMs(this.#wokenAt) < this.#options.settleMs) return;
    const deadlines = this.#options.awaited().map(({ deadline }) => deadline);
    this.#skipTowards(earliest([...deadlines, ...Array.from(this.#userTimers, ({ at }) => at)]));
  }

  /** Deals with calls that have waited for long. @returns false if more time would not help any of them. */
  #examine(): boolean {
    const { settleMs } = this.#options;
    const { now } = this;
    if (now < this.#examineAt) return true;
    this.#examineAt = now + SLICE_MS;
    const awaited = this.#options.awaited();
    const deadline = earliest(awaited.map((one) => one.deadline));
    const isStalled = this.#quietMs(this.#wokenAt) >= STALLED * settleMs;
    if (isStalled && deadline === Number.POSITIVE_INFINITY) {
      this.#grace = setTimeout(() => {
        for (const one of this.#options.awaited()) one.abandon();
      }, GRACE_MS);
      return false;
    }
    for (const one of awaited) {
      const isStarved = this.#quietMs(one.since) >= STARVED * settleMs;
      if (isStarved && one.deadline === Number.POSITIVE_INFINITY) one.abandon();
    }
    if (isStalled) this.#skipTowards(deadline);
    return true;
  }

  /** Skips to `settleMs` before a time. The queue stands still, so peers notice only that their wall clocks have moved. */
  #skipTowards(at: number): void {
    const until = earliest([at, ...Array.from(this.#alarmTimers, (timer) => timer.at)]);
    const ms = Math.floor(until - this.#options.settleMs - this.now);
    if (ms <= 0) return;
    this.#skipped += ms;
    this.#options.onSkip(ms);
    for (const timers of [this.#timers, this.#userTimers, this.#backgroundTimers, this.#alarmTimers]) {
      for (const timer of timers) this.#schedule(timers, timer);
    }
  }

  #setAndWake(timers: Set<Timer>, ms: number, task: () => void): () => void {
    this.#timerAt = this.now;
    this.wake();
    return this.#set(timers, ms, () => {
      this.#timerAt = this.now;
      task();
    });
  }

  #set(timers: Set<Timer>, ms: number, task: () => void): () => void {
    const timer = { at: this.now + ms, task };
    timers.add(timer);
    this.#schedule(timers, timer);
    return () => void timers.delete(timer);
  }

  /** After a skip a timer has several events, and the earliest fires it. */
  #schedule(timers: Set<Timer>, timer: Timer): void {
    this.#options.queue.add(timer.at - this.#skipped, () => timers.delete(timer) && this.emit(timer.task));
  }

  #clockWith(set: Clock["after"]): Clock {
    return {
      now: () => this.now,
      wall: () => Math.floor(BEGIN_MS + this.now) + this.wallOffsetMs,
      // As in Node.js, a timer takes at least a millisecond, so a loop that waits for a deadline reaches it.
      after: (ms, task) => set(Math.max(1, ms), task),
      immediate: (task) => void set(0, task),
      microtask: queueMicrotask,
    };
  }
}

function earliest(times: readonly number[]): number {
  return times.reduce((least, at) => Math.min(least, at), Number.POSITIVE_INFINITY);
}
