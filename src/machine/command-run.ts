import { ENTRY_HEADER_BYTES, EntryKind, type EntryReader } from "../raft/entry.ts";
import type { Applied } from "./apply.ts";
import { Source } from "./source.ts";

/** The most commands in a run. Their bytes then stay in the processor's nearest cache from one pass over them to the next. */
export const MAX_RUN = 64;

const CACHE_LINE_BYTES = 64;
const MAX_FETCHED_BYTES = 32 << 10;
/** Takes what was read only to have it in the cache. V8 would leave out a read whose result goes nowhere. */
const fetched = new Int32Array(1);

/** The method by which a state machine of flotilla applies many commands at once. */
export const APPLY_RUN: unique symbol = Symbol.for("flotilla.applyRun");

/** A state machine that applies runs of commands. */
export interface RunTaker {
  /**
   * Applies the first commands of a run, as many as it likes, and adds their results. It does not throw, and reads no clock.
   * @returns their number.
   */
  [APPLY_RUN](run: CommandRun, results: Applied[]): number;
}

/**
 * The commands of consecutive log entries of one kind, which lie in the same bytes. Whatever is the same for all of them is done once for
 * the run.
 */
export class CommandRun {
  readonly source = new Source();
  kind: EntryKind = EntryKind.command;
  /** The index of the first command's entry. */
  firstIndex = 0;
  count = 0;
  /** Where each command begins in the source, and where it ends. */
  readonly starts: number[] = [];
  readonly ends: number[] = [];

  /** Becomes the run of the entries after the cursor, up to the entry `last`. There must be one. The cursor does not move. */
  takeAfter({ batch, index, end: before }: EntryReader, last: number): void {
    this.source.turnTo(batch.bytes);
    const { view } = this.source;
    const { starts, ends } = this;
    const { length } = batch.bytes;
    const most = Math.min(MAX_RUN, last - index, batch.lastIndex - index);
    const kind = batch.bytes[before + 4] as EntryKind;
    const guessed = most * (ENTRY_HEADER_BYTES + view.getUint32(before, true));
    this.#fetch(before, Math.min(length, before + Math.min(guessed, MAX_FETCHED_BYTES)));
    let count = 0;
    for (let at = before; count < most && view.getUint8(at + 4) === kind; count++) {
      starts[count] = at + ENTRY_HEADER_BYTES;
      at += ENTRY_HEADER_BYTES + view.getUint32(at, true);
      // The cursor reports such an entry.
      if (at > length) break;
      ends[count] = at;
    }
    this.kind = kind;
    this.firstIndex = index + 1;
    this.count = count;
  }

  /**
   * Has the processor fetch these bytes into its cache, all at the same time. Otherwise it waits for one entry after the other, since
   * each says where the next begins.
   */
  #fetch(start: number, end: number): void {
    const { bytes } = this.source;
    let all = 0;
    for (let at = start; at < end; at += CACHE_LINE_BYTES) all |= bytes[at] as number;
    fetched[0] = all;
  }
}
