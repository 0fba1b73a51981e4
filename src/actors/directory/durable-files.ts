import { closeSync, mkdirSync, openSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { syncFile, syncFolder, syncOpen } from "../../storage/files/sync.ts";

/**
 * Writes a new file. When it returns, the content is on disk, but the name may not be.
 * @throws an error with the code `EEXIST` if the file exists.
 */
export function createSynced(file: string, text: string): void {
  const descriptor = openSync(file, "wx");
  try {
    writeFileSync(descriptor, text);
    syncOpen(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Replaces the content of a file atomically: after a power failure the file has the old content or the new one. When it
 * returns, the new content is on disk. Only one thread at a time may call it for a file.
 */
export function replaceSynced(file: string, text: string): void {
  const aside = asideOf(file);
  // A process that died in this function may have left the file.
  rmSync(aside, { force: true });
  createSynced(aside, text);
  renameSynced(aside, file);
}

/**
 * Gives the guarantee of {@link replaceSynced} for a file that already has the right content, without modifying it. The
 * file may not be on disk yet: it may be a copy, or its writer may have died before the flush.
 */
export function keepSynced(file: string): void {
  rmSync(asideOf(file), { force: true });
  syncFile(file);
  syncFolder(dirname(file));
}

/** Removes a file that {@link replaceSynced} wrote, if it exists. When it returns, the removal is on disk. */
export function removeSynced(file: string): void {
  rmSync(asideOf(file), { force: true });
  rmSync(file, { force: true });
  syncFolder(dirname(file));
}

function asideOf(file: string): string {
  return join(dirname(file), `.${basename(file)}.new`);
}

/**
 * Renames a file whose content is on disk to another name in its folder, and replaces a file of that name. When it
 * returns, the new name is on disk.
 */
export function renameSynced(aside: string, file: string): void {
  renameSync(aside, file);
  syncFolder(dirname(file));
}

/** Creates a directory and its missing parents. When it returns, they are on disk with their names. */
export function makeDirectorySynced(directory: string): void {
  const first = mkdirSync(directory, { recursive: true });
  if (first === undefined) return;
  const last = dirname(first);
  for (let at = directory; at !== last; at = dirname(at)) syncFolder(at);
  syncFolder(last);
}

/** Writes the names of all files and folders below a directory to the disk. It opens no files. */
export function syncNames(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) syncNames(join(directory, entry.name));
  }
  syncFolder(directory);
}
