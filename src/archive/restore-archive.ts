import { type RestoreResult, restoreInto } from "../backup/make-cluster.ts";
import { RaftError } from "../base/errors.ts";
import { type Directories, pathsOf } from "../directory/stored-cluster.ts";
import { restoredClusterId } from "../machine/restores.ts";
import type { PeerId } from "../raft/message.ts";
import type { BackupHeader } from "../storage/backup/backup-format.ts";
import { storageError } from "../storage/tables/codec.ts";
import type { RestoreProgress } from "./archived-backup.ts";
import { withArchivedBackup } from "./choose-base.ts";
import { withFiles } from "./open-files.ts";
import { withRestoredTime } from "./restored-time.ts";
import { parseTime, timeText } from "./times.ts";

export type { RestoreProgress };

/** See `RestoreOptions`. */
export interface ArchiveRestore {
  readonly peers: readonly PeerId[] | undefined;
  readonly at?: unknown;
  readonly takeOver?: boolean | undefined;
  /** Throws if the data must not be restored. Nothing has been written then. */
  readonly admit?: (header: BackupHeader) => void;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined;
  readonly onWarning?: ((warning: RaftError) => void) | undefined;
}

/** Identifies a restore in its marker, so that only the same one finishes it. */
export function restoreName(url: string, at: number, takeOver: boolean): string {
  return `${url}${Number.isFinite(at) ? ` at ${timeText(at)}` : ""}${takeOver ? " with a takeover" : ""}`;
}

/** Implements `restore` for an archive. */
export async function restoreArchive(
  url: string,
  directories: Directories,
  { peers, takeOver = false, admit, signal, onProgress, onWarning, ...options }: ArchiveRestore,
): Promise<RestoreResult> {
  const at = options.at === undefined ? Number.POSITIVE_INFINITY : parseTime("at", options.at);
  const cluster = restoredClusterId();
  const goal = { at, successor: takeOver ? cluster : undefined, onProgress, onWarning };
  const origin = { cluster, name: restoreName(url, at, takeOver) };
  const path = pathsOf(directories).join(", ");
  try {
    return await withFiles(url, signal, async (files) => {
      const result = await withArchivedBackup(files, goal, (backup) => {
        admit?.(backup.header);
        return restoreInto(directories, backup, peers, signal, origin);
      });
      return withRestoredTime(files, goal, result);
    });
  } catch (error) {
    if (signal?.aborted) throw new RaftError("ERR_ABORTED", `the restore into ${path} was aborted`);
    throw storageError(`${path} cannot be restored`, error);
  }
}
