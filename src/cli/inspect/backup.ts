import { createReadStream } from "node:fs";
import { forEachEntry } from "../../raft/entry.ts";
import { type BackupHeader, headerToShow } from "../../storage/backup/backup-format.ts";
import { openBackup } from "../../storage/backup/read-backup.ts";
import { type Entry, readEntry } from "./entries.ts";

/** What was read of a backup: everything, or the part before the first damage. */
export interface InspectedBackup {
  readonly file: string;
  /** Undefined when it cannot be read. */
  readonly header: BackupHeader | undefined;
  /** The requested entries; undefined if none were requested. */
  readonly entries: readonly Entry[] | undefined;
  /** Why the backup cannot be restored; empty when it can be. */
  readonly problems: readonly string[];
}

/**
 * Reads a whole backup and verifies its checksums.
 * @param file "-" for stdin.
 * @param range the first and the last index of the entries to return.
 */
export async function readWholeBackup(
  file: string,
  range: readonly [from: number, to: number] | undefined,
): Promise<InspectedBackup> {
  let header: BackupHeader | undefined;
  const entries: Entry[] = [];
  const problems: string[] = [];
  const stream = file === "-" ? process.stdin : createReadStream(file);
  try {
    const backup = await openBackup(stream);
    header = headerToShow(backup.header);
    for await (const part of backup.parts) {
      if (part.kind !== "log" || range === undefined) continue;
      for (const batch of part.batches) {
        const { term, time } = batch;
        forEachEntry(batch, range[0], (index, kind, data) => {
          if (index <= range[1]) entries.push(readEntry({ index, term, time, kind, data: data.slice() }));
        });
      }
    }
  } catch (error) {
    problems.push(error instanceof Error ? error.message : String(error));
  } finally {
    stream.destroy();
  }
  return { file, header, entries: range && entries, problems };
}
