import { lchown, open, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { platform } from "../../../base/system/platform.ts";
import { canFlush, UNFLUSHABLE_FOLDER, UNOPENABLE_FOLDER } from "../../../storage/files/sync.ts";
import { ignoring } from "../../../storage/files/system-calls.ts";

// Durable writes like those of `storage/files`, which would block the supervisor's thread on a disk that hangs.

/** Writes a file, and flushes it. */
export async function writeDurably(
  file: string,
  content: Uint8Array | string,
  flags: "w" | "wx" = "wx",
): Promise<void> {
  const handle = await open(file, flags);
  try {
    await inheritOwner(file);
    await handle.writeFile(content);
    if (canFlush()) await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Gives a path the owner of its folder: a takeover by root must leave nothing that the app cannot write. */
export async function inheritOwner(path: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await stat(dirname(path));
  if (uid !== 0) await lchown(path, uid, gid).catch(() => undefined);
}

/** Flushes the names in a folder, where the platform can. */
export async function flushFolder(folder: string): Promise<void> {
  const handle = await ignoring(UNOPENABLE_FOLDER, open(folder, platform.flushFlags));
  try {
    if (handle !== undefined && canFlush()) await ignoring(UNFLUSHABLE_FOLDER, handle.sync());
  } finally {
    await handle?.close();
  }
}
