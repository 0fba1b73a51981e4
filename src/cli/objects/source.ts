import { restore } from "../../actors/app/backups.ts";
import { type RestoreResult, restoreInto } from "../../cluster/backup/make-cluster.ts";
import { isEtcdSnapshot } from "../../services/etcd/snapshot/as-backup.ts";
import { withSource } from "../../services/etcd/snapshot/source.ts";
import { readObjects, type StoredObjects } from "../../services/object/data/stored-objects.ts";
import { reportingToStderr } from "../archives.ts";
import { stderr } from "../output.ts";
import { inTemporaryFolder } from "../temporary-folder.ts";
import { printable } from "./printable.ts";

/** Reads one state of the objects. The parameters are those of `readObjects`. */
export type Source = <Result>(read: (stored: StoredObjects) => Promise<Result>, checksAll?: boolean) => Promise<Result>;

/** The current state of a cluster. */
export function inDirectories(directories: readonly string[], signal: AbortSignal): Source {
  return (read, checksAll) => readObjects(directories, signal, read, checksAll);
}

/** An archive's state at a time, or its latest. */
export function inArchive(archive: string, at: string | undefined, signal: AbortSignal): Source {
  return inCopy(archive, signal, (folder) =>
    restore(archive, folder, { at, peers: 1, signal, ...reportingToStderr() }),
  );
}

/** The state in a backup. @param file "-" for stdin. */
export function inBackup(file: string, signal: AbortSignal): Source {
  const name = file === "-" ? "the input" : file;
  return inCopy(name, signal, (folder) =>
    withSource(file === "-" ? process.stdin : file, signal, (backup) => {
      if (!isEtcdSnapshot(backup.header)) return restoreInto(folder, backup, ["p1"], signal);
      const advice =
        "For the objects of hosts, take one with: flotilla backup --etcd <addresses> --prefix <prefix> <file>";
      throw new Error(`${name} is a snapshot of etcd, not a flotilla backup. ${advice}`);
    }),
  );
}

/** Reads a temporary cluster, which `restoreTo` creates with one peer. @param origin what errors call the data. */
function inCopy(origin: string, signal: AbortSignal, restoreTo: (folder: string) => Promise<RestoreResult>): Source {
  return (read, checksAll) =>
    inTemporaryFolder("copy", async (folder) => {
      const { backup, time } = await restoreTo(folder);
      stderr.write(`the state of ${time?.toISOString() ?? printable(backup.time)}\n`);
      // An export names the peers of the original cluster, not that of the copy.
      const original = { peers: backup.peers, began: backup.began, time: time?.getTime() ?? Date.parse(backup.time) };
      return readObjects(folder, signal, (stored) => read({ ...stored, ...original }), checksAll, origin);
    });
}
