import { invariant } from "../../base/errors/errors.ts";
import { type Batch, batchPosition, sliceBatch } from "../../raft/entry.ts";
import type { StoredLog } from "../../raft/log.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import { corrupt, sealBatch, unsealBatch } from "./codec.ts";
import { batchWrite, type LogPointer, metaWrite, termWrite } from "./layout.ts";
import type { ReadableRecords, RecordWrite } from "./records.ts";

/**
 * The range of the log, and what the next batch must match. The functions below that begin with `plan` add the records
 * to be written to `writes`, and return the bounds that the log has after that.
 */
export type LogBounds = Omit<StoredLog, "lastTime"> & Pick<LogPointer, "shift">;

/**
 * Creates the bounds of a log. Each appended batch needs new ones, and V8 is much slower at spreading and extending an
 * object.
 */
function bounds(
  firstIndex: number,
  lastIndex: number,
  terms: LogBounds["terms"],
  firstPosition: number,
  endPosition: number,
  shift: number,
): LogBounds {
  return { firstIndex, lastIndex, terms, firstPosition, endPosition, shift };
}

/**
 * The term of the entry at `index`. The term of the entry before the first one is known too. Undefined for all others.
 */
export function termAt({ firstIndex, lastIndex, terms }: LogBounds, index: number): number | undefined {
  if (index < firstIndex - 1 || index > lastIndex) return undefined;
  return terms.findLast((run) => run.firstIndex <= index)?.term;
}

/** Describes a log in an error message. */
export function describeLog({ firstIndex, lastIndex, terms }: LogBounds): string {
  return `a log of ${firstIndex}..${lastIndex} with the terms ${JSON.stringify(terms)}`;
}

/**
 * Whether no entry is missing between the snapshot and the log, and both have the same term for the snapshot's last
 * entry.
 */
export function meets(log: LogBounds, snapshot: SnapshotInfo | undefined): boolean {
  if (snapshot === undefined) return log.firstIndex === 1 && log.lastIndex >= 1;
  return termAt(log, snapshot.index) === snapshot.term;
}

/**
 * Reads consecutive batches, starting with the one that contains entry `from`, until they total `maxBytes` or the log
 * ends.
 */
export function readBatches(records: ReadableRecords, log: LogBounds, from: number, maxBytes: number): Batch[] {
  const { firstIndex, lastIndex } = log;
  invariant(
    from >= firstIndex && from <= lastIndex,
    () => `cannot read ${from} of a log of ${firstIndex}..${lastIndex}`,
  );
  let batch = batchContaining(records, log, from);
  const batches = [batch];
  let bytes = batch.bytes.byteLength;
  while (batch.lastIndex < lastIndex && bytes < maxBytes) {
    batch = batchAfter(records, log, batch);
    batches.push(batch);
    bytes += batch.bytes.byteLength;
  }
  return batches;
}

/** Discards the whole log (§7). The next entry follows the last one that the snapshot includes. */
export function planReset(writes: RecordWrite[], log: LogBounds, snapshot: SnapshotInfo): LogBounds {
  const { index, term, time } = snapshot;
  const base = { firstIndex: index, term };
  // The new run gets the lowest key in use. It must be greater than the keys of all old entries, which are still in the
  // table.
  const shift = log.shift + Math.max(0, log.lastIndex + 1 - index);
  const position = log.endPosition;
  writes.push(metaWrite("log", { firstIndex: index + 1, shift, position, time }), termWrite(base, shift));
  return bounds(index + 1, index, [base], position, position, shift);
}

/**
 * Deletes the entries from `from` on.
 * @returns the new bounds and the batch that is now last, truncated if necessary.
 */
export function planTruncation(
  records: ReadableRecords,
  writes: RecordWrite[],
  log: LogBounds,
  from: number,
): { log: LogBounds; kept: Batch | undefined } {
  const { firstIndex, shift } = log;
  invariant(
    from >= firstIndex && from > 1,
    () => `cannot truncate from entry ${from}: the log begins at ${firstIndex}`,
  );
  let kept: Batch | undefined;
  if (from > firstIndex) {
    const whole = batchContaining(records, log, from - 1);
    kept = sliceBatch(whole, whole.firstIndex, from - 1);
    if (kept !== whole) writes.push({ table: "log", key: kept.firstIndex + shift, value: sealBatch(kept) });
  }
  for (const table of ["log", "terms"] as const) {
    for (const key of records.keysFrom(table, from + shift)) writes.push({ table, key, value: undefined });
  }
  const endPosition = kept === undefined ? log.firstPosition : endOf(kept);
  const terms = log.terms.filter((run) => run.firstIndex < from);
  return { log: bounds(firstIndex, from - 1, terms, log.firstPosition, endPosition, shift), kept };
}

/** Appends a batch, which must continue the log. */
export function planAppend(writes: RecordWrite[], log: LogBounds, batch: Batch): LogBounds {
  const { lastIndex, endPosition, shift } = log;
  const isEmpty = lastIndex < log.firstIndex;
  const lastTerm = log.terms.at(-1)?.term ?? 0;
  const position = batchPosition(batch);
  invariant(
    batch.firstIndex === lastIndex + 1 && (isEmpty || position === endPosition) && batch.term >= lastTerm,
    () =>
      `a batch from ${batch.firstIndex} at ${position} in term ${batch.term} does not fit a log that ends ` +
      `with ${lastIndex} at ${endPosition} in term ${lastTerm}`,
  );
  writes.push(batchWrite(batch, shift));
  let { terms } = log;
  if (batch.term !== lastTerm) {
    const run = { firstIndex: batch.firstIndex, term: batch.term };
    writes.push(termWrite(run, shift));
    terms = [...terms, run];
  }
  const firstPosition = isEmpty ? position : log.firstPosition;
  return bounds(log.firstIndex, batch.lastIndex, terms, firstPosition, endOf(batch), shift);
}

/**
 * Discards the entries up to `to`. Their records are removed later; see sweeping.ts.
 * @param planned the batches that the same save appends, which are not in the table yet.
 */
export function planCompaction(
  records: ReadableRecords,
  writes: RecordWrite[],
  log: LogBounds,
  to: number,
  planned: readonly Batch[],
): LogBounds {
  invariant(to <= log.lastIndex, () => `cannot compact up to entry ${to}: the log ends at ${log.lastIndex}`);
  const last =
    planned.find((batch) => batch.firstIndex <= to && batch.lastIndex >= to) ?? batchContaining(records, log, to);
  invariant(
    last.lastIndex === to,
    () => `cannot compact up to entry ${to}, in the middle of the batch ${last.firstIndex}..${last.lastIndex}`,
  );
  const position = endOf(last);
  writes.push(metaWrite("log", { firstIndex: to + 1, shift: log.shift, position, time: last.time }));
  const terms = log.terms.slice(log.terms.findLastIndex((run) => run.firstIndex <= to));
  return bounds(to + 1, log.lastIndex, terms, position, log.endPosition, log.shift);
}

function endOf(batch: Batch): number {
  return batchPosition(batch) + batch.bytes.byteLength;
}

/** Reads the batch that contains entry `index`. */
function batchContaining(records: ReadableRecords, log: LogBounds, index: number): Batch {
  const key = records.floor("log", index + log.shift);
  const batch = key === undefined ? undefined : batchAt(records, log, key - log.shift);
  if (batch === undefined || batch.lastIndex < index) throw corrupt(`entry ${index} of the log is missing`);
  return batch;
}

/** Reads the next batch, and checks that it continues the log. */
function batchAfter(records: ReadableRecords, log: LogBounds, batch: Batch): Batch {
  const index = batch.lastIndex + 1;
  const next = batchAt(records, log, index);
  if (batchPosition(next) !== endOf(batch) || next.term < batch.term) {
    throw corrupt(`the log record of entry ${index} does not fit the one before it`);
  }
  return next;
}

/** Reads the batch that begins with entry `index`. */
export function batchAt(records: ReadableRecords, { shift }: Pick<LogPointer, "shift">, index: number): Batch {
  const record = records.get("log", index + shift);
  if (record === undefined) throw corrupt(`entry ${index} of the log is missing`);
  return unsealBatch(index, record);
}
