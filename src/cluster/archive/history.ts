import { type Batch, sliceBatch } from "../../raft/entry.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";
import { DamagedFile } from "./files.ts";
import {
  type BaseName,
  type LogSegment,
  type Manifest,
  type Segment,
  type Setback,
  segmentFile,
  startIn,
  type TakeoverHeader,
} from "./format.ts";
import { catchUpMs, TOLERANCE_MS, timeText } from "./times.ts";

/** Why a history cannot be followed beyond a segment. */
export type End =
  /** It has reached the time that was asked for, or the last upload of the cluster that was the writer then. */
  | { readonly kind: "reached" }
  /** Another history begins with this base. Before a gap, the state is known only up to `History.time`. */
  | { readonly kind: "start"; readonly base: BaseName; readonly isGap: boolean }
  /** A wrong clock hides which entries precede that time. `until` is the next time that is certain. */
  | { readonly kind: "ambiguous"; readonly until: number }
  | { readonly kind: "damaged"; readonly error: DamagedFile };

/** The batches that a segment adds, and why no further one may follow. */
export interface Step {
  readonly batches: readonly Batch[];
  readonly end?: End | undefined;
}

const REACHED: End = { kind: "reached" };
/** By how much the log's time may be ahead in a segment that has neither `through` nor `since`. */
const EARLY_TOLERANCE_MS = 1_000;

/**
 * Follows the log from a base through the segments after it, up to a time. It decides, and does no I/O.
 *
 * Invariant: its header claims no time later than one for which a file vouches. See writer-clock.ts for wrong clocks.
 */
export class History {
  /** The number of the last segment that it has passed. */
  number: number;
  /** The state is known up to this time, whatever follows. */
  time: number;
  lastTerm: number;
  /** The last segment of the log that it has passed. */
  latest: LogSegment | undefined;
  /** The latest time of the takeovers since that segment; 0 if there is none. */
  takenOverAt = 0;
  readonly #url: string;
  readonly #setbacks: readonly Setback[];
  readonly #baseTime: number;
  #header: BackupHeader;
  #checksum: number | undefined;
  /** The time that was asked for. */
  #at = Number.POSITIVE_INFINITY;

  /** @param setbacks see {@link setbacksSeenAt}. */
  constructor(url: string, base: BaseName, { header, lastTerm }: Manifest, setbacks: readonly Setback[]) {
    this.number = base.after;
    this.time = base.time;
    this.lastTerm = lastTerm;
    this.#baseTime = base.time;
    this.#url = url;
    this.#setbacks = setbacks;
    this.#header = header;
  }

  /** The header of a backup of the base and the entries so far. Its time is the one asked for, if that state is known. */
  get header(): BackupHeader {
    const currentTerm = Math.max(this.#header.currentTerm, this.lastTerm);
    return { ...this.#header, currentTerm, time: timeText(this.#at <= this.time ? this.#at : this.end) };
  }

  /** Where the archive ends if no segment follows. An earlier `time` may be that of a clock which was ahead. */
  get end(): number {
    if (this.latest?.since === undefined) return this.time;
    return Math.min(this.time, Math.max(this.latest.time, this.takenOverAt));
  }

  /** The times that a wrong clock makes ambiguous with the next segment, besides those of the setbacks. */
  ambiguousWith(segment: Segment): { readonly from: number; readonly to: number } | undefined {
    const since = segment.kind === "log" ? this.#sinceOf(segment) : undefined;
    const to = Math.max(segment.time, since === undefined ? (segment.batches.at(-1)?.time ?? 0) : 0);
    if (this.#mayHaveSkipped(segment.number, this.time, to)) return { from: this.time, to };
    const from = Math.max(this.time, since ?? to);
    return from < to && segment.batches.length > 0 ? { from, to } : undefined;
  }

  /** Passes the next segment. @param at Infinity for the latest state. */
  advance(segment: Segment | DamagedFile, at: number): Step {
    this.#at = at;
    if (segment instanceof DamagedFile) return this.#endAt(at, { kind: "damaged", error: segment });
    if (segment.kind === "takeover" && at < segment.time) {
      // The old writer may have had changes that it never sent, so a takeover vouches for no earlier time.
      const isSkipped = this.#mayHaveSkipped(segment.number, at, segment.time);
      return this.#endAt(at, isSkipped ? { kind: "ambiguous", until: segment.time } : REACHED);
    }
    const base = startIn(segment);
    if (base !== undefined) return this.#endAt(at, { kind: "start", base, isGap: segment.kind === "log" });
    if (segment.kind === "log" && !this.#isNext(segment)) {
      const where = `${this.#url}/${segmentFile(segment.number)}`;
      return this.advance(new DamagedFile(where, "does not continue the segment before it"), at);
    }
    const step = segment.kind === "log" ? this.#passLog(segment, at) : this.#passTakeover(segment);
    if (step.end === undefined) [this.number, this.#checksum] = [segment.number, segment.checksum];
    return step;
  }

  /** What lies beyond does not matter for a time up to which the state is known. */
  #endAt(at: number, end: End, batches: readonly Batch[] = []): Step {
    return { batches, end: at <= this.time ? REACHED : end };
  }

  #isNext({ previous, cluster, batches }: Segment & LogSegment): boolean {
    const isLinked = previous === (this.#checksum ?? previous) && cluster === this.#header.cluster;
    return isLinked && (batches[0]?.firstIndex ?? 0) <= this.#header.lastIndex + 1;
  }

  /** The random numbers of a command depend on the cluster that has written it, so each one is remembered. */
  #passTakeover({ cluster, time, reservedFrom }: TakeoverHeader): Step {
    const { cluster: before, former = [], lastIndex } = this.#header;
    // A takeover whose request was repeated may have two segments.
    if (cluster !== before)
      this.#header = { ...this.#header, cluster, former: [...former, { cluster: before, lastIndex }] };
    // The old writer has continued after a barrier was set, so that vouches for no time.
    if (reservedFrom !== undefined) return { batches: [] };
    this.time = Math.max(this.time, time);
    this.takenOverAt = Math.max(this.takenOverAt, time);
    return { batches: [] };
  }

  #passLog(segment: Segment & LogSegment, at: number): Step {
    const { number, time, through } = segment;
    const { lastIndex } = this.#header;
    const fresh = segment.batches.flatMap((batch) =>
      batch.lastIndex > lastIndex ? sliceBatch(batch, lastIndex + 1, batch.lastIndex) : [],
    );
    const since = this.#sinceOf(segment);
    if (since !== undefined && fresh.length > 0 && at < time) {
      // The base has got its time from the log, so these entries may precede it.
      if (this.time === this.#baseTime) this.time--;
      this.#vouch(number, since, at);
      return this.#endAt(at, { kind: "ambiguous", until: time });
    }
    const batches = since === undefined ? fresh.filter((batch) => batch.time <= at) : fresh;
    const last = batches.at(-1);
    if (last !== undefined) {
      this.#header = { ...this.#header, lastIndex: last.lastIndex };
      this.lastTerm = last.term;
      this.#vouch(number, since === undefined ? last.time : (through ?? time), at);
    }
    const next = fresh[batches.length];
    if (next !== undefined) {
      // Nothing has changed before the next entry.
      this.#vouch(number, Math.max(at, next.time - 1), at);
      return this.#endAt(at, { kind: "ambiguous", until: next.time }, batches);
    }
    this.#vouch(number, through ?? 0, at);
    [this.latest, this.takenOverAt] = [segment, 0];
    return { batches };
  }

  /** A segment shows that the state so far has lasted until a time. That counts unless its clock may have skipped `at`. */
  #vouch(number: number, time: number, at: number): void {
    if (!this.#mayHaveSkipped(number, at, time)) this.time = Math.max(this.time, time);
  }

  /**
   * Whether the clock may have jumped from one time to another by a segment. A jump between two runs is revealed only when
   * a later clock shows a time in between.
   */
  #mayHaveSkipped(number: number, from: number, to: number): boolean {
    return this.#setbacks.some((setback) => setback.segment > number && from < setback.from && setback.from <= to);
  }

  /** If the times of a segment's entries cannot be trusted: a time before all of them. */
  #sinceOf({ number, time, since, through, batches }: Segment & LogSegment): number | undefined {
    if (since !== undefined || through !== undefined) return since;
    // A writer without `through` has trusted a log that was a little ahead.
    const isCatchingUp = this.#setbacks.some(
      ({ segment, from, to }) =>
        segment <= number && (batches[0]?.time ?? time) < from + catchUpMs(to - from + EARLY_TOLERANCE_MS),
    );
    return isCatchingUp || (batches.at(-1)?.time ?? 0) > time ? 0 : undefined;
  }
}

/**
 * The setbacks for a `History`: those that the archive's last segment names, and the reader's own clock. That reveals a
 * writer whose clock is still ahead.
 */
export function setbacksSeenAt(now: number, latest: LogSegment | undefined): readonly Setback[] {
  const from = now + TOLERANCE_MS;
  return [...(latest?.setbacks ?? []), { segment: Number.POSITIVE_INFINITY, from, to: from }];
}
