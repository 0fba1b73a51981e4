import { access } from "node:fs/promises";
import { join } from "node:path";
import { RaftError } from "../../../base/errors/errors.ts";
import { formatBytes } from "../../../base/quantities.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import type { StateMachineKind } from "../../../machine/release/kinds.ts";
import type { BackupHeader } from "../../../storage/backup/backup-format.ts";
import { performance } from "../../../timers.ts";
import { findIdentity, IDENTITY_FILE } from "../../directory/identity-file.ts";
import { type Directories, pathsOf } from "../../directory/stored-cluster.ts";
import { findRestoreMarker } from "../../directory/unfinished-restore.ts";
import type { ArchiveSettings } from "../archived-log.ts";
import { readCatalog } from "../catalog.ts";
import { withFiles } from "../open-files.ts";
import { timeText } from "../times.ts";
import { type ArchiveRestore, type RestoreProgress, restoreArchive, restoreName } from "./restore-archive.ts";

/** A disk that takes longer to answer may hold a cluster. */
const DISK_MS = 3_000;
const PROGRESS_MS = 5_000;
const ATTEMPTS = 3;

/** The start that may need a restore. */
interface Start extends Pick<ArchiveRestore, "peers" | "createStore" | "check" | "onTakeover"> {
  readonly findKind: () => Promise<StateMachineKind>;
}

/**
 * Decides what becomes of directories that hold no cluster yet, before one is created there. For any others it does nothing,
 * except that it finishes its own interrupted restore.
 * @throws RaftError `ERR_ARCHIVE_MISMATCH` if the archive has data and `restore` is not set, if it is empty and `restore` is
 * "required", or if it is another state machine's; `ERR_ARCHIVE_FAILED` if it cannot be reached; the errors of `restore`.
 */
export async function prepareStart(
  { url, restore }: ArchiveSettings,
  directories: Directories,
  { findKind, ...start }: Start,
  log: (message: string) => void,
): Promise<void> {
  const paths = pathsOf(directories);
  const ownRestore = restoreName(url, Number.POSITIVE_INFINITY, true);
  const contents = await Promise.all(paths.map(contentOf));
  const isResumed = restore && contents.some(({ restoring }) => restoring === ownRestore);
  if (!isResumed && contents.some(({ hasCluster, restoring }) => hasCluster || (!restore && restoring !== undefined)))
    return;
  const where = paths.join(", ");
  const { last } = await withFiles(url, undefined, readCatalog, ATTEMPTS).catch((cause: RaftError) => {
    const problem = `${where} holds no cluster, and none is created while it is unknown whether the archive has one`;
    throw new RaftError(cause.code, `${problem}: ${cause.message}`, { cause });
  });
  if (last === 0 && restore === "required" && !contents.some(({ hasCluster }) => hasCluster)) throw isEmpty(url, where);
  if (last === 0) return;
  if (!restore) throw hasData(url, where);
  const kind = await findKind();
  log(`restoring ${url} into ${where}`);
  let loggedAt = performance.now();
  const onProgress = ({ bytes, time }: RestoreProgress) => {
    if (performance.now() < loggedAt + PROGRESS_MS) return;
    loggedAt = performance.now();
    log(`restoring ${url}: ${formatBytes(bytes)} read, up to ${timeText(time.getTime())}`);
  };
  const onWarning = ({ message }: RaftError) => log(message);
  try {
    const admit = ({ machineKinds = [kind] }: BackupHeader) => {
      if (!machineKinds.includes(kind)) throw otherMachine(url, machineKinds, kind);
    };
    const { backup } = await restoreArchive(url, directories, {
      ...start,
      takeOver: true,
      admit,
      onProgress,
      onWarning,
    });
    // An interrupted restore has taken over before it was finished here.
    start.onTakeover?.(url, true);
    log(`${where} has the state of ${backup.time}, and has taken ${url} over`);
  } catch (error) {
    // Another process may have restored it in the meantime, or have run it since the interruption.
    const isTaken = (error as RaftError).code === "ERR_INVALID_OPTION";
    if (!isTaken || !(await Promise.all(paths.map(contentOf))).some(({ hasCluster }) => hasCluster)) throw error;
  }
}

/** `restoring` names an interrupted restore. A directory that cannot be read counts as a cluster's, whose start says why. */
async function contentOf(path: string): Promise<{ readonly hasCluster: boolean; readonly restoring?: string }> {
  const answer = await withTimeout(Promise.allSettled([access(join(path, IDENTITY_FILE))]), DISK_MS);
  if (answer === undefined) return { hasCluster: true };
  try {
    const marker = findRestoreMarker(path);
    return { hasCluster: findIdentity(path) !== undefined, ...(marker && { restoring: marker.source ?? "" }) };
  } catch {
    return { hasCluster: true };
  }
}

function hasData(url: string, where: string): RaftError {
  return new RaftError(
    "ERR_ARCHIVE_MISMATCH",
    `${where} holds no cluster, but the archive ${url} has data. If the directory's disk is not mounted, mount it. To ` +
      "continue from the archive, run `flotilla restore <archive> <directory> --take-over`, or set archive.restore: true; " +
      "both stop a cluster that still writes it. To begin anew, choose an empty archive",
  );
}

function isEmpty(url: string, where: string): RaftError {
  return new RaftError(
    "ERR_ARCHIVE_MISMATCH",
    `${where} holds no cluster, and the archive ${url} is empty, but archive.restore is "required". Check the archive's ` +
      "path or prefix, and that its disk is mounted. The first deploy has nothing to restore, and needs archive.restore: true",
  );
}

/** The takeover would stop the archive's writer, and then this cluster could not start. */
function otherMachine(url: string, found: readonly string[], kind: string): RaftError {
  return new RaftError(
    "ERR_ARCHIVE_MISMATCH",
    `the archive ${url} has the data of another state machine: "${found[0]}", not "${kind}". It was not taken over. ` +
      "Choose another archive, or run `flotilla restore <archive> <directory> --take-over` if this one can open that data",
  );
}
