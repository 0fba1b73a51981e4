import type { Writable } from "node:stream";
import type { WritableStream } from "node:stream/web";
import type { RaftError } from "../../base/errors/errors.ts";
import { processWarning } from "../../base/errors/process-warning.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { isUrl, localPath } from "../../base/options/local-path.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN, FUNCTION, SIGNAL } from "../../base/options/option-types.ts";
import type { PeerRef } from "../../base/options/peer-ref.ts";
import { archiveUrl, isArchiveSource } from "../../cluster/archive/location.ts";
import type { RestoreProgress } from "../../cluster/archive/restoring/restore-archive.ts";
import { type BackupOptions, type BackupResult, makeBackup } from "../../cluster/backup/make-backup.ts";
import type { RestoreResult } from "../../cluster/backup/make-cluster.ts";
import type { Directories } from "../../cluster/directory/stored-cluster.ts";
import { parseOptions } from "../../cluster/options/supervisor-options.ts";
import { lazyImport } from "../../storage/files/lazy-import.ts";

/** The names of {@link BackupOptions}. */
export const BACKUP = strictOptions<BackupOptions>("backup: ", {
  overwrite: BOOLEAN,
  salvage: BOOLEAN,
  signal: SIGNAL,
});
const RESTORE = strictOptions<RestoreOptions>("restore: ", {
  peers: true,
  signal: SIGNAL,
  at: true,
  takeOver: BOOLEAN,
  onProgress: FUNCTION,
  onWarning: FUNCTION,
});

/** The options of `restore`. All are optional. */
export interface RestoreOptions {
  /**
   * The peers of the new cluster: their number or their names, as in `SupervisorOptions.peers`. They may differ from
   * those of the old cluster. Default: the voters of the restored time, or numbered peers if there are more or fewer directories.
   */
  readonly peers?: number | readonly PeerRef[] | undefined;
  /** Cancels the restore with `ERR_ABORTED`. Nothing of the new cluster is left behind. */
  readonly signal?: AbortSignal | undefined;
  /**
   * For an archive: the time whose state is restored. A number is milliseconds since 1970, and a text needs a zone, as in
   * `2026-12-24T10:15:00Z`. Default: the latest state.
   */
  readonly at?: Date | string | number | undefined;
  /**
   * For an archive: makes the new cluster its writer. A cluster that still writes it stops, and its calls that were not
   * archived are lost. Default false: the new cluster is a copy, which cannot continue this archive.
   */
  readonly takeOver?: boolean | undefined;
  /** For an archive: called for each part that has been read, which can be many times a second. */
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined;
  /** For an archive: called if it ends before `at`, or a damaged base was passed over. Default: a warning of the process. */
  readonly onWarning?: ((warning: RaftError) => void) | undefined;
}

/**
 * Writes a backup of a cluster, which may be stopped or running, in this process or another. The backup contains every
 * command that was acknowledged before the call. It may also contain later commands, and commands whose outcome is
 * unknown. Only with the option `salvage` can it contain less.
 * @param directory the cluster's folder, or any of its `directories`. The others are looked for where they were last.
 * @param target the path of a file, which only its owner can read if it is new, or a stream of Node.js or of the web. A stream is ended after the backup, and destroyed if
 * the backup fails. Partial output has no end marker, so `restore` rejects it.
 * @throws RaftError
 * - `ERR_INVALID_OPTION` if the file exists and `overwrite` is not set,
 * - `ERR_STORAGE_LOST` if there is no cluster in the directory, or its stores are lost,
 * - `ERR_DIRECTORY_IN_USE` if the cluster is running on another machine; take the backup there,
 * - `ERR_STORAGE_CORRUPT` if a majority of the voters' stores are damaged or absent (with `salvage`: if all are), or no
 *   peer has ever run,
 * - `ERR_STORAGE_FULL` or `ERR_STORAGE_FAILED` if the file cannot be written, or the system keeps the stores from being read,
 * - `ERR_BUNDLED` in a single executable application,
 * - `ERR_ABORTED` if the signal is aborted.
 */
export async function backup(
  directory: Directories,
  target: string | Writable | URL | WritableStream,
  options: BackupOptions = {},
): Promise<BackupResult> {
  BACKUP.check(options);
  return makeBackup(directory, target, options);
}

/**
 * Creates a new cluster from a backup or an archive. `Supervisor.start` can then open its directory.
 *
 * The new cluster has the state and the log of the old one, but its own id, stores and voters, and it starts in a term
 * in which no peer has voted. The old cluster may therefore keep running: neither accepts the other's peers, messages
 * or clients.
 *
 * The log of objects in an archive is applied here, once for all peers, so the new cluster has only the resulting state.
 *
 * If the process is killed, the same call can be repeated, and then finishes. An error after a takeover says that this
 * has happened.
 * @param source the path of a backup, or its bytes as a stream of Node.js or of the web; or an archive, as in the option `archive`.
 * @param directory a folder that is empty or does not exist. The remains of an interrupted restore are removed. Or an array, as
 * in the option `directories`: folders that exist and are empty, each of which gets one peer.
 * @throws RaftError
 * - `ERR_INVALID_OPTION` if the directory is not empty, an option is invalid, or the archive has no state of that time,
 * - `ERR_STORAGE_CORRUPT` if the backup or the archive is damaged or incomplete; the message says where,
 * - `ERR_STORAGE_LOST` if a later version of flotilla wrote it in another format, or the archive is empty,
 * - `ERR_ARCHIVE_FAILED` if the archive cannot be reached, or its store allows no takeover,
 * - `ERR_ARCHIVE_MISMATCH` if another takeover has come in between,
 * - `ERR_MACHINE_MODULE` if a later version of flotilla has written the objects in the archive,
 * - `ERR_ABORTED` if the signal is aborted,
 * - `ERR_DIRECTORY_IN_USE`, `ERR_STORAGE_FULL`, `ERR_STORAGE_FAILED`.
 */
export async function restore(
  source: string | URL | AsyncIterable<Uint8Array | ArrayBuffer>,
  directory: Directories,
  options: RestoreOptions = {},
): Promise<RestoreResult> {
  RESTORE.check(options);
  const { peers, signal, at, takeOver = false, onProgress, onWarning = processWarning } = options;
  const names = peers === undefined ? undefined : parseOptions({ peers }).peers;
  if (isArchiveSource(source)) {
    const url = archiveUrl("source", source);
    const { restoreFromArchive } = await lazyImport(() => import("./archive-restore.ts"));
    return restoreFromArchive(url, directory, { peers: names, signal, at, takeOver, onProgress, onWarning });
  }
  const file = !source || typeof source !== "object" || isUrl(source) ? localPath("source", source) : source;
  if (at !== undefined || takeOver)
    throw invalidOption("source", "an existing archive, since at or takeOver is given", file);
  const { makeCluster } = await lazyImport(() => import("../../cluster/backup/make-cluster.ts"));
  return makeCluster(file, directory, names, signal);
}
