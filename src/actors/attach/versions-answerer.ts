import { scanVersions } from "../../cluster/deploy/stored-versions.ts";
import type { Answerer } from "../../storage/inspection/answering.ts";
import { findMeta, readMeta } from "../../storage/tables/layout.ts";
import { readBatches } from "../../storage/tables/log-records.ts";
import { openLog } from "../../storage/tables/opening.ts";
import type { ReadableRecords } from "../../storage/tables/records.ts";

// Runs in the process that reads a store; see storage/inspection/answering.ts.

/** Answers every question with the versions that the store's peer would report at a start. */
export default async function openAnswerer(records: ReadableRecords): Promise<Answerer> {
  const snapshot = readMeta(records, "snapshot")?.info;
  const { log } = openLog(records, snapshot);
  const state = { ...log, snapshot, applied: readMeta(records, "machine")?.applied };
  const names = findMeta(records, "machineNames") ?? undefined;
  const answer = () => ({
    ...scanVersions(state, (from, maxBytes) => readBatches(records, log, from, maxBytes)),
    names,
  });
  return { answer, close: async () => {} };
}
