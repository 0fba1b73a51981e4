import { closeSync, fsyncSync, openSync } from "node:fs";
import { dirname } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { platform } from "../../base/system/platform.ts";
import type { Durability } from "../store.ts";
import { codeOf, ignoringSync, withOpen } from "./system-calls.ts";

/** This user may lack access to a parent folder, and on Windows another process may keep it from being opened. */
export const UNOPENABLE_FOLDER = ["EISDIR", "EPERM", "EACCES", "EBUSY"];
/** Not every file system can flush a folder. EISDIR is what libuv makes of "invalid function" on Windows. */
export const UNFLUSHABLE_FOLDER = ["EINVAL", "EPERM", "ENOTSUP", "EISDIR"];

/** Whether Node.js allows this process to fsync. Under `--permission` it does not, whichever files are writable. */
export function canFlush(): boolean {
  try {
    fsyncSync(-1);
  } catch (error) {
    return codeOf(error) !== "ERR_ACCESS_DENIED";
  }
  return true;
}

/**
 * Refuses durability `disk` where files cannot be flushed.
 * @throws RaftError `ERR_STORAGE_FAILED`
 */
export function checkFlushes(durability: Durability): void {
  if (durability === "process" || canFlush()) return;
  throw new RaftError(
    "ERR_STORAGE_FAILED",
    'Node.js forbids fsync when it is started with --permission, and durability "disk" needs it. Start without ' +
      '--permission, or with durability "process"',
  );
}

/**
 * Flushes an open file to disk. Does nothing where Node.js forbids that: only durability `process` works there, and it
 * guarantees nothing after a power failure.
 */
export function syncOpen(descriptor: number): void {
  if (canFlush()) fsyncSync(descriptor);
}

/** Flushes a file's content to disk. */
export function syncFile(path: string): void {
  withOpen(path, platform.flushFlags, syncOpen);
}

/**
 * Flushes a folder's directory entries to disk, if the system supports that. Flushing a file does not make its name
 * durable.
 */
export function syncFolder(folder: string): void {
  const descriptor = ignoringSync(UNOPENABLE_FOLDER, () => openSync(folder, platform.flushFlags));
  if (descriptor === undefined) return;
  try {
    ignoringSync(UNFLUSHABLE_FOLDER, () => syncOpen(descriptor));
  } finally {
    closeSync(descriptor);
  }
}

/** Flushes the directory entries of a new folder and of its parent. */
export function syncNewFolder(folder: string): void {
  syncFolder(folder);
  syncFolder(dirname(folder));
}
