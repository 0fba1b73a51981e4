import type { Save } from "../../raft/effects.ts";
import { type ConfigurationEntry, configurationIn } from "../../raft/entry.ts";
import { metaWrite, readMeta } from "./layout.ts";
import type { ReadableRecords, RecordWrite } from "./records.ts";

// An index of the log's membership changes, so that a starting peer need not read the log to find its configuration.

/** @throws RaftError `ERR_STORAGE_CORRUPT` when the record is damaged. */
export function readConfigurations(records: ReadableRecords): readonly ConfigurationEntry[] {
  return records.get("meta", "configurations") === undefined ? [] : readMeta(records, "configurations");
}

/** Adds the write that a save needs, if any. @returns the index after it. */
export function planConfigurations(
  writes: RecordWrite[],
  before: readonly ConfigurationEntry[],
  { snapshot, resetTo, truncateFrom = Number.POSITIVE_INFINITY, batches }: Save,
): readonly ConfigurationEntry[] {
  let after = resetTo === undefined ? before.filter(({ index }) => index < truncateFrom) : [];
  for (const batch of batches) {
    const entry = configurationIn(batch);
    if (entry !== undefined) after.push(entry);
  }
  if (snapshot !== undefined) after = after.filter(({ index }) => index > snapshot.index);
  if (after.length === before.length && after.every((entry, at) => entry === before[at])) return before;
  writes.push(metaWrite("configurations", after));
  return after;
}
