import { RaftError } from "../../../base/errors/errors.ts";
import type { BackupHeader } from "../../../storage/backup/backup-format.ts";
import type { RestoreResult } from "../../backup/make-cluster.ts";
import type { ArchiveFiles } from "../files.ts";
import { timeText } from "../times.ts";
import { withArchivedBackup } from "./choose-base.ts";

/** Adds the time whose state a restore has, and warns if the archive ends before the one that was asked for. */
export async function withRestoredTime(
  files: ArchiveFiles,
  { at, onWarning }: { readonly at: number; readonly onWarning?: ((warning: RaftError) => void) | undefined },
  result: RestoreResult,
): Promise<RestoreResult> {
  const backup = result.isResumed ? await finalHeader(files, at) : result.backup;
  // The archive has grown since the interrupted run, which has left no record of its time.
  if (backup.lastIndex !== result.lastIndex) return result;
  const time = new Date(backup.time);
  if (Number.isFinite(at) && time.getTime() < at) {
    const problem = `for the cluster that wrote it at ${timeText(at)}, the archive ${files.url} ends at ${backup.time}`;
    const effect = "The restore has the state of that earlier time, and lacks any changes that were made in between";
    onWarning?.(new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${effect}`));
  }
  return { ...result, backup, time };
}

/** A header is final only once the parts have been read, which a resumed restore does not do. */
function finalHeader(files: ArchiveFiles, at: number): Promise<BackupHeader> {
  return withArchivedBackup(files, { at, successor: undefined }, async (backup) => {
    for await (const _ of backup.parts);
    return backup.header;
  });
}
