import { RaftError } from "../../../base/errors/errors.ts";
import type { Clock } from "../../../base/time/clock.ts";
import type { Batch } from "../../../raft/entry.ts";
import type { LogHeader, LogSegment, Segment, Setback } from "../format.ts";
import { catchUpMs, TOLERANCE_MS, timeText } from "../times.ts";

/*
 * A restore to a point in time must contain exactly the commands that were committed by that time. The obvious solution
 * is to cut the log by the times in its entries, which is right only while the wall clock is:
 *
 * 1. At 12:10 the wall clock is set back to 12:00.
 * 2. The clock shows 12:05 for the second time. "Restore to 12:05" now has two meanings.
 * 3. The log's time cannot go back (actors/peer/entry-clock.ts), so a command at 12:15 has a later time than that, and
 *    a restore to 12:15 would omit the command.
 *
 * A reader cannot see any of this in the entries. So the writer detects steps by comparing the wall clock with the
 * monotonic clock, and states in each segment which times the segment vouches for. history.ts has the reader's half.
 *
 * Invariant: a restore refuses a time rather than guess its meaning. Two rules ensure that:
 *
 * 1. The times that the clock may have shown twice are listed in `setbacks`, and refused.
 * 2. After a step of the clock, the times of entries are not trusted until the log's time agrees with the clock again.
 *    Segments then have `since`, and the times from `since` to the segment's upload are refused.
 */

/** The fields of a segment's header that say which times it vouches for. */
export type SegmentTimes = Pick<LogHeader, "time" | "through" | "setbacks" | "since" | "skewedUntil">;

/** The entries of a segment, with what is known about when they were committed. */
export interface TimedEntries {
  readonly batches: readonly Batch[];
  /** The last entry that was committed when they were read. */
  readonly committed: number;
}

/** What a reading shows about the wall clock, compared with the monotonic clock. */
type Step = "none" | "back" | "ahead";

/**
 * Whether the writer has inherited the times of the archive's last segment, which it does once.
 *
 *     starting ── `resume` ──▶ resumed
 */
type Phase = "starting" | "resumed";

/**
 * Whether a round vouches for the time at which it begins. After a step ahead, an idle writer keeps the time at which it
 * last caught up, since the clock may return before anything has recorded the later time.
 *
 *     advancing ── the clock steps ahead ───────────────▶ held
 *     held ─────── a round begins with entries to send ─▶ advancing
 */
type RoundTime = "advancing" | "held";

/**
 * Whether the archive lists every time that was shown twice (rule 1).
 *
 *     listed ─── the clock steps back, or starts behind the archive ─▶ pending
 *     pending ── that happens again ─────────────────────────────────▶ pending, with a range that covers both
 *     pending ── a segment with that range is created ───────────────▶ listed
 */
type SetbackState =
  { readonly kind: "listed" } | { readonly kind: "pending"; readonly range: Omit<Setback, "segment"> };

/** The wall clock of an archive's writer. It gives each segment its times, and notices steps by the monotonic clock. */
export class WriterClock {
  /** Setbacks before this segment are no longer passed on. */
  firstRetained = 0;
  readonly #clock: Clock;
  readonly #url: string;
  readonly #warn: (warning: RaftError) => void;
  readonly #startedAt: number;
  // These three states are independent of each other.
  #phase: Phase = "starting";
  #roundTime: RoundTime = "advancing";
  #setback: SetbackState = { kind: "listed" };
  /** The last reading of the monotonic clock, and how far the wall clock was ahead of it. */
  #readAt: number;
  #offset: number;
  /** Entries are not trusted until the writer has caught up to this time (rule 2). See `LogHeader.skewedUntil`. */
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
    const step = stepOf(now, expected, after + this.#offset);
    if (step === "back") {
      // The step may have come at any moment since the last reading.
      this.#noteSetback(now - (after - this.#readAt), expected);
      this.#skewedUntil = Math.max(this.#skewedUntil, now) + catchUpMs(expected - now);
    } else if (step === "ahead") {
      this.#roundTime = "held";
      if (isRecorded) this.#extendSkew(now);
    }
    // A step ahead counts only once something has got its time, so a clock that returns before that was not set back.
    if (step !== "ahead" || isRecorded) this.#offset = Math.min(now - before, Math.max(now - after, this.#offset));
    this.#readAt = before;
    return now;
  }

  /** The archive has been read, and ends with this segment. */
  resume(head: LogSegment | undefined): void {
    if (this.#phase === "resumed") return;
    this.#phase = "resumed";
    if (head === undefined) return;
    // This may be long after the start, if the archive was unreachable, and the clock may have caught up meanwhile.
    const { setback, skewedUntil } = succeed(head, head.time, this.#startedAt);
    if (setback !== undefined) this.#noteSetback(setback.from, setback.to);
    this.#extendSkew(skewedUntil);
    this.#caughtUpAt ||= Math.min(head.through ?? 0, this.#startedAt);
  }

  /** A round of shipping begins. @returns a function to call once all that is committed now has been archived. */
  beginRound(isBehind: boolean): () => void {
    const now = this.wall(isBehind);
    if (isBehind) this.#roundTime = "advancing";
    const time = this.#roundTime === "held" ? this.#caughtUpAt : now;
    this.#roundBeganAt = time;
    return () => {
      this.#caughtUpAt = time;
    };
  }

  /**
   * The times of the segment after `head`.
   * @param entries undefined if it has none, as when it begins a history.
   * @returns also a function to call once that segment has been created.
   */
  stamp(head: LogSegment | undefined, entries?: TimedEntries): { times: SegmentTimes; created: () => void } {
    const time = this.wall();
    const { through, skew } = this.#vouchFor(entries, time);
    const setback = this.#setback;
    const setbacks = head?.setbacks.filter(({ segment }) => segment > this.firstRetained) ?? [];
    if (setback.kind === "pending") setbacks.push({ segment: (head?.number ?? 0) + 1, ...setback.range });
    const created = () => {
      if (setback.kind === "listed") return;
      // The clock may have been set back again during the upload.
      if (this.#setback === setback) this.#setback = { kind: "listed" };
      this.#warnOfSetback(setback.range.from, setback.range.to);
    };
    return { times: { time, through, setbacks, ...skew }, created };
  }

  /** The times that a segment vouches for if it is uploaded at `time`. An entry from the future extends the skew. */
  #vouchFor(entries: TimedEntries | undefined, time: number) {
    // A reading from before a setback may lie in the future.
    const past = (reading: number) => (reading <= time ? reading : 0);
    const [since, last] = [past(this.#caughtUpAt), entries?.batches.at(-1)];
    if (last !== undefined && last.time > time) {
      // No step need have been seen: it may precede this archive. At worst the entry got its time as early as possible.
      const earliest = Math.max(since, past(this.#startedAt));
      this.#extendSkew(earliest + catchUpMs(last.time - earliest));
    }
    const skew = since < this.#skewedUntil && { since, skewedUntil: Math.ceil(this.#skewedUntil) };
    const isPartial = last !== undefined && last.lastIndex < (entries?.committed ?? 0);
    if (isPartial) return { through: since, skew };
    // Without trusted entries, the uploads are the only moments of a busy log that can be restored.
    if (skew && last !== undefined) return { through: time, skew };
    return { through: past(this.#roundBeganAt), skew };
  }

  #extendSkew(until: number): void {
    this.#skewedUntil = Math.max(this.#skewedUntil, until);
  }

  #noteSetback(from: number, to: number): void {
    const known = this.#setback.kind === "pending" ? this.#setback.range : { from, to };
    const range = { from: Math.floor(Math.min(from, known.from)), to: Math.ceil(Math.max(to, known.to)) };
    this.#setback = { kind: "pending", range };
  }

  #warnOfSetback(from: number, to: number): void {
    const problem = `the clock was set back, so the times from ${timeText(from)} to ${timeText(to)} are ambiguous`;
    const advice =
      "The latest state can still be restored, but no time in that range, even after the clock has passed it again. " +
      "If you need those times, restart the app with a new, empty archive";
    this.#warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem} in ${this.#url}. ${advice}`));
  }
}

/** Classifies a reading of the wall clock, which without a step lies between `earliest` and `latest`. */
function stepOf(reading: number, earliest: number, latest: number): Step {
  if (reading < earliest - TOLERANCE_MS) return "back";
  return reading > latest + TOLERANCE_MS ? "ahead" : "none";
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
