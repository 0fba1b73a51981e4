import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { removeFile, renamePath } from "../../base/system/busy-files.ts";
import { inheritOwner } from "../../storage/files/owner.ts";
import { hasDataFile } from "../../storage/lmdb/lmdb-file.ts";

/**
 * Replaces a small file in a peer's folder, if that holds a store. The file must have a checksum, and copies in the
 * other folders: it is not flushed, and an error leaves the old one.
 */
export function writeBesideStore(folder: string, name: string, text: string): void {
  const temporary = join(folder, `.${name}.new`);
  try {
    if (!hasDataFile(folder)) return;
    removeFile(temporary);
    writeFileSync(temporary, text);
    inheritOwner(temporary);
    renamePath(temporary, join(folder, name));
  } catch {
    // The peer reports a disk that is full or fails.
  }
}
