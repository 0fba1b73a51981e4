import { ENTRY_HEADER_BYTES, EntryKind, type EntryReader } from "../raft/entry.ts";
import type { Applied } from "./apply.ts";

/** The most commands in a run. Their bytes then stay in the processor's nearest cache from one pass over them to the next. */
export const MAX_RUN = 64;

const CACHE_LINE_BYTES = 64;
const MAX_FETCHED_BYTES = 32 << 10;
/** Takes what was read only to have it in the cache. V8 would leave out a read whose result goes nowhere. */
const fetched = new Int32Array(1);

/** The method by which a state machine of flotilla applies many commands at once. */
export const APPLY_RUN: unique symbol = Symbol.for("flotilla.applyRun");

/** A state machine that applies runs of commands. */
export interface RunningMachine {
  /**
   * Applies the first commands of a run, as many as it likes, and adds their results. It does not throw, and reads no clock.
   * @returns their number.
   */
  [APPLY_RUN](run: CommandRun, results: Applied[]): number;
}

/**
 * The commands of consecutive log entries of one kind, which lie in the same bytes. Whatever is the same for all of them is done once for
 * the run, and that is most of the work for a small command.
 */
export class CommandRun {
  bytes: Uint8Array = new Uint8Array();
  /** A view of the same bytes. */
  view: DataView = new DataView(this.bytes.buffer);
  kind: EntryKind = EntryKind.command;
  /** The index of the first command's entry. */
  firstIndex = 0;
  count = 0;
  /** Where each command begins in `bytes`, and where it ends. */
  readonly starts: number[] = [0];
  readonly ends: number[] = [0];

  /** Becomes a run of one command. */
  takeOne(bytes: Uint8Array, start: number, end: number, index: number): void {
    this.#turnTo(bytes);
    this.starts[0] = start;
    this.ends[0] = end;
    this.firstIndex = index;
    this.count = 1;
  }

  /** Becomes the run of the entries after the cursor, up to the entry `last`. There must be one. The cursor does not move. */
  takeAfter({ batch, index, end: before }: EntryReader, last: number): void {
    this.#turnTo(batch.bytes);
    const { view, starts, ends } = this;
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
    const { bytes } = this;
    let all = 0;
    for (let at = start; at < end; at += CACHE_LINE_BYTES) all |= bytes[at] as number;
    fetched[0] = all;
  }

  #turnTo(bytes: Uint8Array): void {
    if (bytes === this.bytes) return;
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}
