import type { Clock } from "../base/clock.ts";
import { RaftError } from "../base/errors.ts";
import type { Batch } from "../raft/entry.ts";
import type { LogHeader, LogSegment, Segment, Setback } from "./format.ts";
import { catchUpMs, TOLERANCE_MS, timeText } from "./times.ts";

/*
 * The writer's half of the rule for a wrong clock; history.ts has the reader's.
 *
 * 1. The times that a clock may have shown twice are listed in `setbacks`, and refused.
 * 2. After a step of the clock, the times of entries are not trusted until the log's time agrees with the clock again.
 *    Segments then have `since`, and the times from that to their upload are refused.
 */

/** The fields of a segment's header that say which times it vouches for. */
export type SegmentTimes = Pick<LogHeader, "time" | "through" | "setbacks" | "since" | "skewedUntil">;

/** The entries of a segment, with what is known about when they were committed. */
export interface TimedEntries {
  readonly batches: readonly Batch[];
  /** The last entry that was committed when they were read. */
  readonly committed: number;
}

/** The wall clock of an archive's writer. It gives each segment its times, and notices steps by the monotonic clock. */
export class WriterClock {
  /** Setbacks before this segment are no longer passed on. */
  firstRetained = 0;
  readonly #clock: Clock;
  readonly #url: string;
  readonly #warn: (warning: RaftError) => void;
  readonly #startedAt: number;
  #hasResumed = false;
  /** The last reading of the monotonic clock, and how far the wall clock was ahead of it. */
  #readAt: number;
  #offset: number;
  /** Whether the clock has jumped ahead since the last entry. Then `#caughtUpAt` keeps the time of the jump. */
  #hasJumped = false;
  /** A setback that no segment names yet. */
  #setback: Omit<Setback, "segment"> | undefined;
  /** See `LogHeader.skewedUntil`. */
  #skewedUntil = 0;
  #roundBeganAt = 0;
  /** All entries that were committed before this time are in the archive. */
  #caughtUpAt = 0;

  constructor(clock: Clock, url: string, warn: (warning: RaftError) => void) {
    this.#clock = clock;
    this.#url = url;
    this.#warn = warn;
    this.#startedAt = clock.wall();
    this.#readAt = clock.now();
    this.#offset = this.#startedAt - this.#readAt;
  }

  /** Reads the wall clock. @param isRecorded whether the log or the archive may have a time this late. */
  wall(isRecorded = true): number {
    // The thread may be suspended between two readings, which must not look like a step.
    const [before, now, after] = [this.#clock.now(), this.#clock.wall(), this.#clock.now()];
    const expected = before + this.#offset;
    if (now < expected - TOLERANCE_MS) {
      // The step may have come at any moment since the last reading.
      this.#noteSetback(now - (after - this.#readAt), expected);
      this.#skewedUntil = Math.max(this.#skewedUntil, now) + catchUpMs(expected - now);
    }
    const hasJumped = now > after + this.#offset + TOLERANCE_MS;
    if (hasJumped && isRecorded) this.#skewedUntil = Math.max(this.#skewedUntil, now);
    this.#hasJumped ||= hasJumped;
    // A jump counts only once something has got its time, so a clock that returns before that was not set back.
    if (!hasJumped || isRecorded) this.#offset = Math.min(now - before, Math.max(now - after, this.#offset));
    this.#readAt = before;
    return now;
  }

  /** The archive has been read, and ends with this segment. */
  resume(head: LogSegment | undefined): void {
    if (this.#hasResumed) return;
    this.#hasResumed = true;
    if (head === undefined) return;
    // This may be long after the start, if the archive was unreachable, and the clock may have caught up meanwhile.
    const { setback, skewedUntil } = succeed(head, head.time, this.#startedAt);
    if (setback !== undefined) this.#noteSetback(setback.from, setback.to);
    this.#skewedUntil = Math.max(this.#skewedUntil, skewedUntil);
    this.#caughtUpAt ||= Math.min(head.through ?? 0, this.#startedAt);
  }

  /** A round of shipping begins. @returns a function to call once all that is committed now has been archived. */
  beginRound(isBehind: boolean): () => void {
    const now = this.wall(isBehind);
    if (isBehind) this.#hasJumped = false;
    const time = this.#hasJumped ? this.#caughtUpAt : now;
    this.#roundBeganAt = time;
    return () => {
      this.#caughtUpAt = time;
    };
  }

  /**
   * The times of the segment after `head`.
   * @param entries undefined if it begins a history.
   * @returns also a function to call once that segment has been created.
   */
  stamp(head: LogSegment | undefined, entries?: TimedEntries): { times: SegmentTimes; created: () => void } {
    const time = this.wall();
    // A reading from before a setback may lie in the future.
    const past = (reading: number) => (reading <= time ? reading : 0);
    const [since, last] = [past(this.#caughtUpAt), entries?.batches.at(-1)];
    if (last !== undefined && last.time > time) {
      // No step need have been seen: it may precede this archive. At worst the entry got its time as early as possible.
      const earliest = Math.max(since, past(this.#startedAt));
      this.#skewedUntil = Math.max(this.#skewedUntil, earliest + catchUpMs(last.time - earliest));
    }
    const skew = since < this.#skewedUntil && { since, skewedUntil: Math.ceil(this.#skewedUntil) };
    const isPartial = last !== undefined && last.lastIndex < (entries?.committed ?? 0);
    // Without trusted entries, the uploads are the only moments of a busy log that can be restored.
    const through = isPartial ? since : skew && last !== undefined ? time : past(this.#roundBeganAt);
    const setback = this.#setback;
    const earlier = head?.setbacks.filter(({ segment }) => segment > this.firstRetained) ?? [];
    const setbacks = setback === undefined ? earlier : [...earlier, { segment: (head?.number ?? 0) + 1, ...setback }];
    const created = () => {
      if (setback === undefined) return;
      // The clock may have been set back again during the upload.
      if (this.#setback === setback) this.#setback = undefined;
      this.#warnOfSetback(setback.from, setback.to);
    };
    return { times: { time, through, setbacks, ...skew }, created };
  }

  #noteSetback(from: number, to: number): void {
    const known = this.#setback ?? { from, to };
    this.#setback = { from: Math.floor(Math.min(from, known.from)), to: Math.ceil(Math.max(to, known.to)) };
  }

  #warnOfSetback(from: number, to: number): void {
    const problem = `the clock was set back, so the times from ${timeText(from)} to ${timeText(to)} are ambiguous`;
    const advice =
      "The latest state can be restored. To restore coming times in that range, start with an empty archive";
    this.#warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem} in ${this.#url}. ${advice}`));
  }
}

/**
 * The times of the segment that confirms a takeover.
 * @param before the last segment of the log before the takeover.
 * @param latestTime the latest time in the archive, which may be that of an interrupted takeover.
 */
export function timesOfSuccessor(
  { number, time }: Pick<Segment, "number" | "time">,
  before: LogSegment | undefined,
  latestTime: number,
): SegmentTimes {
  const { setback, skewedUntil } = succeed(before, Math.max(before?.time ?? 0, latestTime), time);
  const setbacks = [...(before?.setbacks ?? []), ...(setback === undefined ? [] : [{ segment: number, ...setback }])];
  return { time, through: time, setbacks, ...(time < skewedUntil && { since: time, skewedUntil }) };
}

/** What a writer inherits whose clock shows `now`, when the clock of the one before it has shown `shown`. */
function succeed(before: LogSegment | undefined, shown: number, now: number) {
  const inherited = before?.skewedUntil ?? 0;
  if (now >= shown - TOLERANCE_MS) return { setback: undefined, skewedUntil: inherited };
  return { setback: { from: now, to: shown }, skewedUntil: Math.max(inherited, now) + catchUpMs(shown - now) };
}
