import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { removeFile, renamePath } from "../../base/system/busy-files.ts";
import { inheritOwner } from "../../storage/files/owner.ts";
import { hasDataFile } from "../../storage/lmdb/lmdb-file.ts";

/**
 * Replaces a small file in a peer's folder, if that holds a store. The file must have a checksum, and copies in the
 * other folders: it is not flushed, and an error leaves the old one.
 * @returns whether the file was replaced.
 */
export function writeBesideStore(folder: string, name: string, content: string | Uint8Array): boolean {
  const temporary = join(folder, `.${name}.new`);
  try {
    if (!hasDataFile(folder)) return false;
    removeFile(temporary);
    writeFileSync(temporary, content);
    inheritOwner(temporary);
    renamePath(temporary, join(folder, name));
    return true;
  } catch {
    // The peer reports a disk that is full or fails.
    return false;
  }
}
