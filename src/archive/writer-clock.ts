import type { Clock } from "../base/clock.ts";
import { RaftError } from "../base/errors.ts";
import type { Batch } from "../raft/entry.ts";
import type { LogHeader, LogSegment } from "./format.ts";
import { ClockWatch, TOLERANCE_MS, timeText } from "./times.ts";

/** The fields of a segment's header that say which times it vouches for. */
export type SegmentTimes = Pick<LogHeader, "time" | "setbacks" | "since">;

/** The entries of a segment, with what is known about when they were committed. */
export interface TimedEntries {
  readonly batches: readonly Batch[];
  /** The last entry that was committed when they were read. */
  readonly committed: number;
}

/** The wall clock of an archive's writer. It gives each segment its times, and notices when it is set back. */
export class WriterClock {
  /** Setbacks before this segment are no longer passed on. */
  firstRetained = 0;
  readonly #clock: Clock;
  readonly #url: string;
  readonly #warn: (warning: RaftError) => void;
  readonly #watch = new ClockWatch();
  /** Whether the next entries may have got their times while the log's time was ahead of the clock. */
  #wasAhead: boolean | undefined;
  /** When the wall clock was last read, on the monotonic clock. */
  #readAt: number | undefined;
  /** A time before which all committed entries are in the archive. */
  #caughtUpAt: number | undefined;

  constructor(clock: Clock, url: string, warn: (warning: RaftError) => void) {
    this.#clock = clock;
    this.#url = url;
    this.#warn = warn;
  }

  /** Reads the wall clock. @param isRecorded whether the log or the archive may have a time this late. */
  wall(isRecorded = true): number {
    const now = this.#clock.wall();
    const monotonic = this.#clock.now();
    // The clock may have been set back right after the last reading, and have caught up since.
    this.#watch.observe(now - (monotonic - (this.#readAt ?? monotonic)));
    this.#readAt = monotonic;
    if (isRecorded) this.#watch.record(now);
    return now;
  }

  /** The archive has been read, and ends with this segment. */
  resume(head: LogSegment | undefined): void {
    this.#watch.record(head?.time ?? 0);
  }

  /** A round of shipping begins. @returns a function to call once all that is committed now has been archived. */
  beginRound(isBehind: boolean): () => void {
    const time = this.wall(isBehind);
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
    const number = (head?.number ?? 0) + 1;
    const [first, last] = [entries?.batches[0], entries?.batches.at(-1)];
    const since = this.#caughtUpAt ?? head?.since ?? head?.time ?? 0;
    const isAhead = last !== undefined && last.time > time + TOLERANCE_MS;
    // The clock may have caught up with the log's time since the first of these entries.
    const wasAhead = this.#watch.isSetBack || (this.#wasAhead ?? head?.since !== undefined);
    if (entries === undefined && this.#watch.isSetBack) this.#wasAhead = true;
    const skew = entries !== undefined && (isAhead || wasAhead) && { since: since <= time ? since : 0 };
    const earlier = head?.setbacks.filter(({ segment }) => segment > this.firstRetained) ?? [];
    const setbacks = this.#watch.setbacks(earlier, number, time);
    const created = () => {
      this.#watch.reset(time);
      for (const { segment, from, to } of setbacks) if (segment === number) this.#warnOfSetback(from, to);
      if (entries === undefined || first === undefined || last === undefined) return;
      // The clock also catches up with entries while they wait to be sent, so only `since` proves that their times are right.
      const hasCaughtUp = last.lastIndex >= entries.committed && first.time <= since + TOLERANCE_MS;
      this.#wasAhead = isAhead || (wasAhead && !hasCaughtUp);
    };
    return { times: { time, setbacks, ...skew }, created };
  }

  #warnOfSetback(from: number, to: number): void {
    const problem = `the clock was set back, so the times from ${timeText(from)} to ${timeText(to)} are ambiguous`;
    const advice =
      "The latest state can be restored. To restore coming times in that range, start with an empty archive";
    this.#warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem} in ${this.#url}. ${advice}`));
  }
}
