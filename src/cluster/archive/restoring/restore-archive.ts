import { isDeepStrictEqual } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { parseTime } from "../../../base/time/parse-time.ts";
import { restoredClusterId } from "../../../machine/restores.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { BackupHeader } from "../../../storage/backup/backup-format.ts";
import type { restoreStore } from "../../../storage/backup/restore-store.ts";
import { storageError } from "../../../storage/tables/codec.ts";
import { type Members, membersAfter, type RestoreResult, restoreInto } from "../../backup/make-cluster.ts";
import { type Directories, pathsOf } from "../../directory/stored-cluster.ts";
import type { ArchiveFiles } from "../files.ts";
import { withFiles } from "../open-files.ts";
import type { OnTakeover } from "../takeover-note.ts";
import { timeText } from "../times.ts";
import type { RestoreProgress } from "./archived-backup.ts";
import { withArchivedBackup } from "./choose-base.ts";
import { withRestoredTime } from "./restored-time.ts";

export type { RestoreProgress };

/** See `RestoreOptions`. */
export interface ArchiveRestore {
  readonly peers: readonly PeerId[] | undefined;
  readonly at?: unknown;
  readonly takeOver?: boolean | undefined;
  /** Throws if the data must not be restored. Nothing has been written then. */
  readonly admit?: (header: BackupHeader) => void;
  /** Creates the first store. Default: `restoreStore`. */
  readonly createStore?: typeof restoreStore;
  /** Throws if the archive must not be taken over. `createStore` has received all parts that exist, and waits for more. */
  readonly check?: (header: BackupHeader) => Promise<void>;
  readonly onTakeover?: OnTakeover | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined;
  readonly onWarning?: ((warning: RaftError) => void) | undefined;
}

/** Identifies a restore in its marker, so that only the same one finishes it. */
export function restoreName(url: string, at: number, takeOver: boolean): string {
  return `${url}${Number.isFinite(at) ? ` at ${timeText(at)}` : ""}${takeOver ? " with a takeover" : ""}`;
}

/** The peers have changed since the base, so the stores have been begun for the wrong ones. */
class OtherMembers extends Error {}

/** Creates a cluster from an archive. @throws RaftError as `restore` does, and what `admit` and `check` throw. */
export async function restoreArchive(
  url: string,
  directories: Directories,
  { peers, takeOver = false, admit, createStore, check, signal, ...options }: ArchiveRestore,
): Promise<RestoreResult> {
  const at = options.at === undefined ? Number.POSITIVE_INFINITY : parseTime("at", options.at);
  const cluster = restoredClusterId();
  const origin = { cluster, name: restoreName(url, at, takeOver), createStore };
  const path = pathsOf(directories).join(", ");
  /** The members that the restore is expected to end with: those of the base, until an attempt has found others. */
  let expected: Members | undefined;
  const accept = async (header: BackupHeader) => {
    const begun = membersAfter(expected ?? header, directories, peers);
    const found = membersAfter(header, directories, peers);
    expected = header;
    if (!isDeepStrictEqual(begun, found)) throw new OtherMembers();
    await check?.(header);
    return found;
  };
  const goal = { ...options, at, successor: takeOver ? cluster : undefined, accept };
  const attempt = (files: ArchiveFiles): Promise<RestoreResult> =>
    withArchivedBackup(files, goal, (backup) => {
      admit?.(backup.header);
      expected ??= backup.header;
      return restoreInto(directories, backup, peers, signal, { ...origin, members: expected });
    }).catch((error: unknown) => (error instanceof OtherMembers ? attempt(files) : Promise.reject(error)));
  try {
    return await withFiles(url, signal, async (files) => withRestoredTime(files, goal, await attempt(files)));
  } catch (error) {
    if (signal?.aborted) throw new RaftError("ERR_ABORTED", `the restore into ${path} was aborted`);
    throw storageError(`${path} cannot be restored`, error);
  }
}
