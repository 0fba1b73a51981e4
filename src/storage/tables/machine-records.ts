import { invariant } from "../../base/errors/errors.ts";
import { readRange } from "../../base/sorted-records.ts";
import type { AppliedState, MachineChange } from "../store.ts";
import { CHECKSUM_BYTES, corrupt, sealMachineRecord, unsealMachineRecord } from "./codec.ts";
import { findMeta, type MachinePointer, metaWrite, type Side } from "./layout.ts";
import type { FrozenTable, KeyedRecord, KeyRange, ReadableRecords, RecordWrite } from "./records.ts";

/*
 * The state of a durable state machine in the table `machine`.
 *
 * Each key begins with the letter of its side, `a` or `b`. One side is the current state, as `MachinePointer` says. The
 * other side is empty, or has an unfinished or old state. On disk, the runs of buffer/runs.ts follow both.
 */

/** About how many bytes of a new state one commit writes, by default. */
const REPLACE_BYTES = 1 << 20;
/** How many records of an unused side one commit removes, by default. */
const MAX_REMOVALS = 1_024;
/** How many records are read at a time to count them. */
const RECORDS_PER_COUNT = 1_024;

export const SIDES = ["a", "b"] as const satisfies readonly Side[];

/** The side of the current state. Without a pointer there is no state yet, and the first one will be on side `a`. */
export function sideOf(pointer: MachinePointer | null): Side {
  return pointer?.side ?? SIDES[0];
}

/** The side that is not in use. */
export function otherSide(side: Side): Side {
  return side === "a" ? "b" : "a";
}

/** The range of all keys of a side. */
export function rangeOf(side: Side, limit: number): KeyRange {
  return { from: side, to: side === "a" ? "b" : "c", limit };
}

export function recordAt(records: Pick<ReadableRecords, "get">, side: Side, key: string): Uint8Array | undefined {
  const record = records.get("machine", side + key);
  return record === undefined ? undefined : unseal(side + key, record);
}

/** Reads a page of one side. @param table the current table, or a frozen one. */
export function pageOf(table: Pick<FrozenTable, "page">, side: Side, { from, to, ...others }: KeyRange): KeyedRecord[] {
  const found = table.page({ from: side + from, to: side + to, ...others });
  return found.map(({ key, value }) => ({ key: key.slice(side.length), value: unseal(key, value) }));
}

/**
 * A view of one side, which can tell whether all its records were read.
 * @param table the table `machine` as it is now in `records`. It must not change.
 */
export function viewOf(
  records: ReadableRecords,
  side: Side,
  table: Pick<FrozenTable, "page" | "uncounted"> = records,
): Required<Pick<FrozenTable, "page" | "checkCount">> {
  const total = findMeta(records, "machineRecords");
  return {
    page: (range) => pageOf(table, side, range),
    checkCount(found) {
      if (total === undefined) return;
      // The other side is empty, except around the installation of a snapshot.
      const others = countOf(table, otherSide(side));
      const expected = total + (table.uncounted?.() ?? 0) - others;
      if (found !== expected) throw corrupt(`${found} records of the state were found, but it should have ${expected}`);
    },
  };
}

/** Counts the records of a side. Their checksums prove that they belong to it. */
function countOf(table: Pick<FrozenTable, "page">, side: Side): number {
  let count = 0;
  for (const { key, value } of readRange(table, rangeOf(side, RECORDS_PER_COUNT))) {
    unseal(key, value);
    count++;
  }
  return count;
}

/**
 * The writes for the changes made by applied entries.
 * @param scratch the buffer to build the records in, as far as they fit.
 */
export function changeWrites(
  pointer: MachinePointer | null,
  { records }: MachineChange,
  scratch: Uint8Array,
): RecordWrite[] {
  const side = sideOf(pointer);
  const writes: RecordWrite[] = [];
  let filled = 0;
  for (const { key, value } of records) {
    writes.push(recordWrite(side + key, value, scratch, filled));
    if (value !== undefined) filled += CHECKSUM_BYTES + value.byteLength;
  }
  return writes;
}

/** Adds the result of {@link changeWrites} to `writes`. @returns the new pointer, which is written with them. */
export function planChange(
  writes: RecordWrite[],
  before: MachinePointer | null,
  applied: AppliedState,
  changes: readonly RecordWrite[],
): MachinePointer {
  invariant(
    applied.index >= (before?.applied.index ?? 0),
    () => `a state up to entry ${applied.index} cannot replace one up to entry ${before?.applied.index}`,
  );
  const pointer = { side: sideOf(before), applied };
  const key = String(changes[0]?.key ?? pointer.side);
  invariant(key.startsWith(pointer.side), () => `the change of ${JSON.stringify(key)} was prepared for the other side`);
  for (const change of changes) writes.push(change);
  writes.push(metaWrite("machine", pointer));
  return pointer;
}

/** Plans the commits that write a new state to the side that is not in use. That side must be empty. */
export class ReplacementPlan {
  readonly #side: Side;
  readonly #commitBytes: number;
  /** The records that the next commit writes. */
  #writes: RecordWrite[] = [];
  #bytes = 0;
  /** The buffer to build them in, as far as they fit. A commit copies what it writes, so the next one can reuse it. */
  readonly #scratch: Uint8Array;
  #filled = 0;

  /**
   * @param before the pointer to the current state.
   * @param commitBytes the approximate number of bytes of content per commit.
   */
  constructor(before: MachinePointer | null, commitBytes = REPLACE_BYTES) {
    this.#side = otherSide(sideOf(before));
    this.#commitBytes = commitBytes;
    this.#scratch = new Uint8Array(Math.min(commitBytes, REPLACE_BYTES));
  }

  /**
   * Adds records. Each yielded value is one commit, which must be made immediately; the remainder is buffered for the
   * next.
   */
  *add(content: Iterable<KeyedRecord>): Generator<readonly RecordWrite[], void> {
    for (const { key, value } of content) {
      this.#writes.push(recordWrite(this.#side + key, value, this.#scratch, this.#filled));
      this.#filled += CHECKSUM_BYTES + value.byteLength;
      this.#bytes += key.length + value.byteLength;
      if (this.#bytes < this.#commitBytes) continue;
      const writes = this.#writes;
      this.#writes = [];
      this.#bytes = 0;
      this.#filled = 0;
      yield writes;
    }
  }

  /** The last commit, which switches to the new state. */
  finish(applied: AppliedState): { readonly writes: readonly RecordWrite[]; readonly pointer: MachinePointer } {
    const pointer = { side: this.#side, applied };
    return { writes: [...this.#writes, metaWrite("machine", pointer)], pointer };
  }
}

/** Removes some records of an unused side. @returns no writes when the side is empty. */
export function planSideRemoval(records: ReadableRecords, side: Side, limit = MAX_REMOVALS): RecordWrite[] {
  return records.machineKeys(rangeOf(side, limit)).map((key) => ({ table: "machine", key, value: undefined }));
}

function recordWrite(key: string, value: Uint8Array | undefined, scratch: Uint8Array, at: number): RecordWrite {
  return { table: "machine", key, value: value === undefined ? undefined : sealMachineRecord(key, value, scratch, at) };
}

function unseal(key: string, record: Uint8Array): Uint8Array {
  const value = unsealMachineRecord(key, record);
  if (value === undefined) throw corrupt(`the record ${JSON.stringify(key.slice(1))} of the state fails its checksum`);
  return value;
}
