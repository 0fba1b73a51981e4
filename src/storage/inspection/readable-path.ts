import { closeSync, constants, existsSync, openSync, readSync, statSync } from "node:fs";
import { appendFile, mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { isAccessible } from "../../base/system/is-accessible.ts";
import { filesOf } from "../backup/copy-store.ts";
import { dataFile, lockFile } from "../lmdb/lmdb-file.ts";
import { findHolder } from "../lock/holder.ts";
import { libcObstacle } from "./lmdb-reader.ts";

/**
 * Where this process can read a store that another may own: in place, or in a copy if LMDB's lock file cannot be used.
 * @param onCopy called with the temporary folder, which the caller removes.
 * @throws an error with the code `SAME_PID`; with `NO_COPY` if the temporary folder fails; file system errors.
 */
export async function readablePath(path: string, onCopy: (copy: string) => Promise<void>): Promise<string> {
  // LMDB knows a reader only by its pid, which the store's writer may have too, in another container. The writer
  // would take that reader for itself, and never remove it from the list if it was killed.
  if (findHolder(dirname(path))?.pid === process.pid) throw Object.assign(new Error(), { code: "SAME_PID" });
  if (!existsSync(dataFile(path))) return path;
  const canLock = isAccessible(lockFile(path), constants.R_OK | constants.W_OK);
  const obstacle = canLock ? libcObstacle(path) : `its readers need write access to ${lockFile(path)}`;
  if (obstacle === undefined) return path;
  const noCopy = ({ message }: Error) => Promise.reject(Object.assign(new Error(message), { code: "NO_COPY" }));
  const copy = await mkdtemp(join(tmpdir(), "flotilla-inspect-")).catch(noCopy);
  await onCopy(copy);
  const before = fileStamps(path);
  const chunk = Buffer.alloc(1 << 20);
  for (const file of filesOf(path)) {
    // The store is read synchronously, so that a hung disk silences this process. An error ends the process.
    const source = openSync(file(path), "r");
    let size: number;
    do {
      size = readSync(source, chunk);
      // Appending nothing still creates the copy of an empty file.
      await appendFile(file(copy), chunk.subarray(0, size)).catch(noCopy);
    } while (size > 0);
    closeSync(source);
  }
  if (fileStamps(path) !== before) throw new Error(`it is being written to, and ${obstacle}`);
  return copy;
}

/** A fingerprint that changes with every write to the store. */
function fileStamps(path: string): string {
  return filesOf(path)
    .map((file) => {
      const { size, mtimeNs } = statSync(file(path), { bigint: true });
      return `${size}/${mtimeNs}`;
    })
    .join();
}
