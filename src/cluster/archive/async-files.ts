import { lchown, open, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { platform } from "../../base/platform.ts";
import { canFlush, codeOf } from "../../storage/files/sync.ts";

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
  const handle = await ignoring(["EISDIR", "EPERM", "EACCES", "EBUSY"], open(folder, platform.flushFlags));
  try {
    if (handle !== undefined && canFlush()) await ignoring(["EINVAL", "EPERM", "ENOTSUP", "EISDIR"], handle.sync());
  } finally {
    await handle?.close();
  }
}

/** The operation's result, or undefined if it fails with one of the codes. */
export async function ignoring<Result>(
  codes: readonly string[],
  operation: Promise<Result>,
): Promise<Result | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
}
