import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { restore } from "../../actors/backups.ts";
import { removeTree } from "../../base/busy-files.ts";
import { readObjects, type StoredObjects } from "../../object/data/stored-objects.ts";
import { reportingToStderr } from "../archives.ts";

/** Reads one state of the objects. The parameters are those of `readObjects`. */
export type Source = <Result>(read: (stored: StoredObjects) => Promise<Result>, checksAll?: boolean) => Promise<Result>;

/** The current state of a cluster. */
export function inDirectories(directories: readonly string[], signal: AbortSignal): Source {
  return (read, checksAll) => readObjects(directories, signal, read, checksAll);
}

/** An archive's state at a time, or its latest. It is restored with one peer into a folder that only this user can read. */
export function inArchive(archive: string, at: string | undefined, signal: AbortSignal): Source {
  return async (read, checksAll) => {
    const folder = mkdtempSync(join(tmpdir(), "flotilla-archive-"));
    try {
      const { backup, time } = await restore(archive, folder, { at, peers: 1, signal, ...reportingToStderr() });
      process.stderr.write(`the state of ${time?.toISOString()}\n`);
      // An export names the peers of the archived cluster, not that of the copy.
      const members = { peers: backup.peers, began: backup.began };
      return await readObjects(folder, signal, (stored) => read({ ...stored, ...members }), checksAll, archive);
    } finally {
      await removeTree(folder);
    }
  };
}
