import { AFTER_RUNS } from "../buffer/runs.ts";
import { decodeRecord, encodeRecord } from "../tables/codec.ts";
import { STATE_FORMAT } from "../tables/opening.ts";
import type { RecordWrite } from "../tables/records.ts";
import type { CheckedReader } from "./checked-reader.ts";
import type { Tables } from "./lmdb-tables.ts";

/*
 * From format 2 on, `meta` has the number of records in LMDB's table `machine`, without those in the journal. The state
 * has no other copy in its store, and no checksum shows that one of its records is missing.
 */
const KEY = "machineRecords";

/** The keys of `meta` that {@link keepCount} reads or writes through LMDB. */
export const COUNT_KEYS = ["format", KEY] as const;

/**
 * Call in a write transaction, before its writes are applied.
 * @returns the function to call afterwards, which updates the number. It adds the difference, so a loss stays visible.
 */
export function keepCount({ meta, machine }: Tables, writes: readonly RecordWrite[]): () => void {
  if (!writes.some(({ table, key }) => table === "machine" || key === "format")) return () => {};
  const size = () => (machine.getStats() as { entryCount: number }).entryCount;
  const before = size();
  const numberIn = (key: string) => numberOf(key, meta.get(key));
  return () => {
    if ((numberIn("format") ?? 0) < STATE_FORMAT) return;
    meta.putSync(KEY, encodeRecord("meta", KEY, (numberIn(KEY) ?? before) + size() - before));
  };
}

/**
 * Counts the records of `machine`. @returns the problem, if their number is wrong.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the stored number or a page is damaged.
 */
export function checkCount(reader: CheckedReader): string | undefined {
  const expected = numberOf(KEY, reader.get("meta", KEY));
  if (expected === undefined) return undefined;
  const found = reader.count("a", AFTER_RUNS);
  return found === expected ? undefined : `the table "machine" has ${found} records, but should have ${expected}`;
}

function numberOf(key: string, record: Uint8Array | undefined): number | undefined {
  return record && (decodeRecord("meta", key, record) as number);
}
