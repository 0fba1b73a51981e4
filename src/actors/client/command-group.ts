import { type ByteRange, ENTRY_HEADER_BYTES, type EntryRanges } from "../../raft/entry.ts";

/**
 * Commands that the app has made one after the other with the same options, and that travel as one call. They are routed, sent and given
 * up together, and get their results in order. As a range it is the commands that have none yet.
 */
export class CommandGroup implements EntryRanges {
  readonly bytes: Uint8Array;
  start: number;
  end: number;
  readonly ends: number[];
  first = 0;
  /** `performance.now()` when each command was made. */
  readonly times: number[];

  constructor({ bytes, start, end }: ByteRange, time: number) {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.ends = [end];
    this.times = [time];
  }

  /** Adds the command that follows the last one in the bytes, and ends at `end`. */
  add(end: number, time: number): void {
    this.end = end;
    this.ends.push(end);
    this.times.push(time);
  }

  /** Takes the first commands out. */
  drop(count: number): void {
    this.first += count;
    this.start = (this.ends[this.first - 1] as number) + ENTRY_HEADER_BYTES;
  }
}
