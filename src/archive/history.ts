import { type Batch, sliceBatch } from "../raft/entry.ts";
import type { BackupHeader } from "../storage/backup/backup-format.ts";
import { DamagedFile } from "./files.ts";
import {
  type BaseName,
  type LogSegment,
  type Manifest,
  type Segment,
  type Setback,
  segmentFile,
  startIn,
} from "./format.ts";
import { timeText } from "./times.ts";

/** Why a history cannot be followed beyond a segment. */
export type End =
  /** It has reached the time that was asked for. */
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

/** Follows the log from a base through the segments after it, up to a time. It decides, and does no I/O. */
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
  #header: BackupHeader;
  #checksum: number | undefined;

  /** @param setbacks those that the archive's last segment names. */
  constructor(url: string, base: BaseName, { header, lastTerm }: Manifest, setbacks: readonly Setback[]) {
    this.number = base.after;
    this.time = base.time;
    this.lastTerm = lastTerm;
    this.#url = url;
    this.#setbacks = setbacks;
    this.#header = header;
  }

  /** The header of a backup of the base and the entries so far. */
  get header(): BackupHeader {
    const currentTerm = Math.max(this.#header.currentTerm, this.lastTerm);
    // An earlier entry may have the time of a clock that was ahead.
    const time = this.latest?.since === undefined ? this.time : Math.min(this.time, this.latest.time);
    return { ...this.#header, currentTerm, time: timeText(time) };
  }

  /** Passes the next segment. @param at Infinity for the latest state. */
  advance(segment: Segment | DamagedFile, at: number): Step {
    if (segment instanceof DamagedFile) return this.#endAt(at, { kind: "damaged", error: segment });
    if (segment.kind === "takeover" && at < segment.time) return this.#endAt(at, this.#before(segment, segment.time));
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
  #passTakeover({ cluster, time }: Segment): Step {
    const { cluster: before, former = [], lastIndex } = this.#header;
    // A takeover whose request was repeated may have two segments.
    if (cluster !== before)
      this.#header = { ...this.#header, cluster, former: [...former, { cluster: before, lastIndex }] };
    this.time = Math.max(this.time, time);
    this.takenOverAt = Math.max(this.takenOverAt, time);
    return { batches: [] };
  }

  #passLog(segment: Segment & LogSegment, at: number): Step {
    const { since, time } = segment;
    const { lastIndex } = this.#header;
    const fresh = segment.batches.flatMap((batch) =>
      batch.lastIndex > lastIndex ? sliceBatch(batch, lastIndex + 1, batch.lastIndex) : [],
    );
    if (since !== undefined && fresh.length > 0 && at < time) {
      this.time = Math.max(this.time, Math.min(at, since));
      return this.#endAt(at, { kind: "ambiguous", until: time });
    }
    const batches = since === undefined ? fresh.filter((batch) => batch.time <= at) : fresh;
    const last = batches.at(-1);
    if (last !== undefined) {
      this.#header = { ...this.#header, lastIndex: last.lastIndex };
      this.lastTerm = last.term;
      this.time = Math.max(this.time, since === undefined ? last.time : time);
    }
    const next = fresh[batches.length];
    if (next === undefined) {
      [this.latest, this.takenOverAt] = [segment, 0];
      return { batches };
    }
    return this.#endAt(at, this.#before(segment, next.time), batches);
  }

  /** Ends before a change with a later time. If the clock was ahead then, it may have happened any time since the last. */
  #before({ number }: Segment, time: number): End {
    const setback = this.#setbacks.find(({ segment, from }) => segment > number && from < time);
    return setback === undefined ? REACHED : { kind: "ambiguous", until: Math.max(setback.to + 1, time) };
  }
}
