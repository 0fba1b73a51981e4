import { existsSync } from "node:fs";
import { type FileHandle, open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../base/system/busy-files.ts";
import { inheritOwner } from "../files/owner.ts";
import { dataFile } from "./lmdb-file.ts";

/*
 * With durability `process`, the data file is flushed only after the store is closed. If writeback fails, the system
 * reports the error only once: Linux marks the pages clean, and the next flush succeeds without them. So a marker, an
 * empty file in the store's folder, is created before a flush and removed once it has succeeded. If the marker already
 * exists, the whole data file must be rewritten.
 */

const READ_BYTES = 1 << 20;

function markerFile(path: string): string {
  return join(path, "unflushed");
}

/** Whether the last flush of the store in the folder `path` has failed or was interrupted. */
export function isFlushInDoubt(path: string): boolean {
  return existsSync(markerFile(path));
}

/**
 * Flushes the data file in the folder `path`, including everything written to it earlier. The store must not be written
 * to during the call.
 * @throws file system errors. The next attempt then rewrites the whole file.
 */
export async function flushDataFile(path: string): Promise<void> {
  const isInDoubt = isFlushInDoubt(path);
  if (!isInDoubt) {
    await writeFile(markerFile(path), "");
    inheritOwner(markerFile(path));
  }
  const file = await open(dataFile(path), "r+");
  try {
    if (isInDoubt) await rewrite(file);
    await file.sync();
  } finally {
    await file.close();
  }
  await removeTree(markerFile(path));
}

/** Rewrites the whole file in place, so that all of its pages are dirty and get flushed. */
async function rewrite(file: FileHandle): Promise<void> {
  const piece = new Uint8Array(READ_BYTES);
  for (let at = 0; ;) {
    const { bytesRead } = await file.read(piece, 0, READ_BYTES, at);
    if (bytesRead === 0) return;
    for (let written = 0; written < bytesRead;) {
      written += (await file.write(piece, written, bytesRead - written, at + written)).bytesWritten;
    }
    at += bytesRead;
  }
}
