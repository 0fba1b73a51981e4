import { existsSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { inheritOwner } from "./owner.ts";
import { syncFile, syncFolder } from "./sync.ts";

// A store whose state has diverged passes every checksum, so a file in its folder marks it as unusable.

function markerOf(path: string): string {
  return join(path, "diverged");
}

/**
 * Marks the store in the folder `path` as diverged.
 * @param why for the operator who reads the file.
 * @throws file system errors.
 */
export async function markDiverged(path: string, why: string): Promise<void> {
  await writeFile(markerOf(path), `${why}\n`, { flush: true });
  inheritOwner(markerOf(path));
}

/** A blocking version of {@link markDiverged}, for the store's own thread. It ignores file system errors. */
export function markDivergedSync(path: string, why: string): void {
  try {
    writeFileSync(markerOf(path), `${why}\n`);
    inheritOwner(markerOf(path));
    syncFile(markerOf(path));
    syncFolder(path);
  } catch {
    // The caller reports the damage, which matters more: its peer is then given up, instead of restarted.
  }
}

/** Why the store in the folder `path` must not be used, if it is marked as diverged. */
export function divergenceOf(path: string): string | undefined {
  const marker = markerOf(path);
  return existsSync(marker) ? `its state differs from that of the other peers, as ${marker} records` : undefined;
}
