import type { Configuration } from "./entry.ts";

/** Describes a snapshot (Figure 13). Its content is stored in chunks, numbered from 0. */
export interface SnapshotInfo {
  /** lastIncludedIndex: the snapshot is the state after this entry was applied. */
  readonly index: number;
  /** lastIncludedTerm. */
  readonly term: number;
  /** The timestamp of that entry, in wall-clock milliseconds. */
  readonly time: number;
  readonly configuration: Configuration;
  /** The version of the state machine that wrote the snapshot. */
  readonly version: number;
  /** The number of chunks. */
  readonly chunks: number;
  /** The total size of the chunks, in bytes. */
  readonly bytes: number;
}
