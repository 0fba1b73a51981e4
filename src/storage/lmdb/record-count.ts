import { AFTER_RUNS } from "../buffer/runs.ts";
import { decodeRecord, encodeRecord } from "../tables/codec.ts";
import type { RecordWrite } from "../tables/records.ts";
import type { CheckedReader } from "./checked-reader.ts";
import type { Tables } from "./lmdb-tables.ts";

/*
 * From the first write to the state on, `meta` has the number of records in LMDB's table `machine`, without those in the journal. The state
 * has no other copy in its store, and no checksum shows that one of its records is missing.
 */
export const COUNT_KEY = "machineRecords";

/**
 * Call in a write transaction, before its writes are applied.
 * @returns the function to call afterwards, which updates the number. It adds the difference, so a loss stays visible.
 */
export function keepCount(
  { meta, machine }: Tables,
  reader: CheckedReader,
  writes: readonly RecordWrite[],
): () => void {
  if (!writes.some(({ table }) => table === "machine")) return () => {};
  const size = () => (machine.getStats() as { entryCount: number }).entryCount;
  const before = size();
  const count = countIn(reader.get("meta", COUNT_KEY)) ?? before;
  return () => {
    meta.putSync(COUNT_KEY, encodeRecord("meta", COUNT_KEY, count + size() - before));
  };
}

/**
 * Counts the records of `machine`. @returns the problem, if their number is wrong.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the stored number or a page is damaged.
 */
export function checkCount(reader: CheckedReader): string | undefined {
  const expected = countIn(reader.get("meta", COUNT_KEY));
  if (expected === undefined) return undefined;
  const found = reader.count("a", AFTER_RUNS);
  return found === expected ? undefined : `the table "machine" has ${found} records, but should have ${expected}`;
}

function countIn(record: Uint8Array | undefined): number | undefined {
  return record && (decodeRecord("meta", COUNT_KEY, record) as number);
}
