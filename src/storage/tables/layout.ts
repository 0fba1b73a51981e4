import type { StateMachineKind } from "../../machine/release/kinds.ts";
import type { MachineNames } from "../../machine/release/names.ts";
import type { HardState } from "../../raft/effects.ts";
import type { Batch, Configuration, ConfigurationEntry } from "../../raft/entry.ts";
import type { TermRun } from "../../raft/log.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { AppliedState, StoreIdentity } from "../store.ts";
import { corrupt, decodeRecord, encodeRecord, sealBatch } from "./codec.ts";
import type { ReadableRecords, RecordWrite } from "./records.ts";

/** The records of the table `meta`, by their keys. */
export interface Meta {
  readonly format: number;
  readonly identity: StoreIdentity;
  /** The configuration that the cluster began with. It is kept here since the log's first entry may be compacted. */
  readonly configuration: Configuration;
  /** The configurations in the log after the snapshot and after entry 1. The record is missing until there is one. */
  readonly configurations: readonly ConfigurationEntry[];
  readonly hardState: HardState;
  readonly incarnation: number;
  readonly log: LogPointer;
  readonly snapshot: SnapshotPointer | null;
  readonly machine: MachinePointer | null;
  /** The kinds of the state machine that wrote the store. Missing if it has data from a version that recorded none. */
  readonly machineKinds: readonly StateMachineKind[];
  /** The names of the last state machine that has started from the store. Null or missing unless that was a user's. */
  readonly machineNames: MachineNames | null;
  /** The number of records in `machine`, on both sides and in runs. Only LMDB's tables have it; see record-count.ts. */
  readonly machineRecords: number;
  /**
   * The journal that belongs to these tables. Null after the store was closed, since the tables then have everything.
   */
  readonly journal: JournalPointer | null;
}

/** Identifies the tables' journal, and how many of its records the tables already contain; see journal-format.ts. */
export interface JournalPointer {
  /** The version of the journal's format. */
  readonly format: number;
  /** The journal's id in hexadecimal. A new one is generated each time the store is opened. */
  readonly id: string;
  /**
   * The number of the last journal record that the tables have. Journal records are numbered from 1. Commits that
   * bypass the journal have numbers in the same sequence.
   */
  readonly taken: number;
  readonly values: ValueRow;
}

/**
 * The value files that the store writes to next, in this order. The next journal record with long values begins at `at`
 * in the first file.
 */
export interface ValueRow {
  readonly files: readonly number[];
  readonly at: number;
}

/** Where the log begins. Earlier records are unused: they were compacted, or belong to a log that was reset. */
export interface LogPointer {
  readonly firstIndex: number;
  /**
   * The key of an entry in `log` and `terms` is its index plus this shift. A log that is reset may begin again at
   * indexes that it had before. It then gets a greater shift, so that its keys come after all unused records.
   */
  readonly shift: number;
  /** The end position and the timestamp of the entry before the first one. They are needed while the log is empty. */
  readonly position: number;
  readonly time: number;
}

/**
 * The current snapshot. The keys of its chunks begin with `firstKey`. It has none if the on-disk state serves as the
 * snapshot.
 */
export interface SnapshotPointer {
  readonly info: SnapshotInfo;
  readonly firstKey: number;
}

/** The current state of a durable state machine. */
export interface MachinePointer {
  /**
   * The letter that all keys of this state begin with. A new state is written under the other letter, beside this one.
   */
  readonly side: Side;
  readonly applied: AppliedState;
}

export type Side = "a" | "b";

/** Sets one record of `meta`. */
export function metaWrite<Key extends keyof Meta>(key: Key, value: Meta[Key]): RecordWrite {
  return { table: "meta", key, value: encodeRecord("meta", key, value) };
}

/** @throws RaftError `ERR_STORAGE_CORRUPT` when the record is missing or damaged. */
export function readMeta<Key extends keyof Meta>(records: Pick<ReadableRecords, "get">, key: Key): Meta[Key] {
  const value = findMeta(records, key);
  if (value === undefined) throw corrupt(`the record "${key}" is missing`);
  return value;
}

/** Reads a record that a store may lack. @throws RaftError `ERR_STORAGE_CORRUPT` when it is damaged. */
export function findMeta<Key extends keyof Meta>(
  records: Pick<ReadableRecords, "get">,
  key: Key,
): Meta[Key] | undefined {
  const record = records.get("meta", key);
  return record && (decodeRecord("meta", key, record) as Meta[Key]);
}

/** Adds the record of a run of equal terms, after all other runs. */
export function termWrite({ firstIndex, term }: TermRun, shift: number): RecordWrite {
  const key = firstIndex + shift;
  return { table: "terms", key, value: encodeRecord("terms", key, { term }), append: true };
}

/** @throws RaftError `ERR_STORAGE_CORRUPT` when the record is missing or damaged. */
export function readTermRun(records: ReadableRecords, key: number, shift: number): TermRun {
  const firstIndex = key - shift;
  const record = records.get("terms", key);
  if (record === undefined) throw corrupt(`the term that begins at entry ${firstIndex} is missing`);
  const { term } = decodeRecord("terms", key, record) as Pick<TermRun, "term">;
  return { firstIndex, term };
}

/** Appends a batch to the log. */
export function batchWrite(batch: Batch, shift: number): RecordWrite {
  return { table: "log", key: batch.firstIndex + shift, value: sealBatch(batch), append: true };
}
