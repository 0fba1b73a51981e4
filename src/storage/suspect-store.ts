import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { unlessThrown } from "../base/errors/thrown.ts";
import { removeFile } from "../base/system/busy-files.ts";
import { inheritOwner } from "./files/owner.ts";
import { bytesOf } from "./files/size.ts";
import { hasDataFile } from "./lmdb/lmdb-file.ts";

/*
 * A store is suspect after a power loss, a lock taken from another host, an absence of its disk, or a report of damage,
 * until it has been verified in full. An empty file in its folder records that, since the evidence does not last: the
 * next holder replaces a dead one's lock, even if its own start then fails.
 *
 * A missing marker only postpones the verification, since a peer checks each page that it uses. So errors are ignored.
 */
const MARKER_FILE = "unverified";

/** A smaller store is verified in a fraction of a second. That happens at every start, so it needs no marker. */
export const LARGE_STORE_BYTES = 32 << 20;

/** Whether a start may leave the verification of the store in this folder to the background. */
export function mayDeferVerification(folder: string): boolean {
  return isLargeStore(folder) && !existsSync(join(folder, MARKER_FILE));
}

/** Records whether the store in this folder is suspect. */
export function setSuspect(folder: string, isSuspect: boolean): void {
  const marker = join(folder, MARKER_FILE);
  unlessThrown(() => {
    if (!isSuspect) removeFile(marker);
    else if (isLargeStore(folder)) {
      writeFileSync(marker, "", { flag: "wx" });
      inheritOwner(marker);
    }
  });
}

/** Marks all stores of a locked directory as suspect. */
export function suspectAll(directory: string): void {
  for (const name of unlessThrown(() => readdirSync(directory)) ?? []) setSuspect(join(directory, name), true);
}

function isLargeStore(folder: string): boolean {
  return unlessThrown(() => hasDataFile(folder) && bytesOf(folder) >= LARGE_STORE_BYTES) === true;
}
