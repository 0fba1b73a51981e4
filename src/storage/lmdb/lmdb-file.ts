import { accessSync, constants, mkdirSync, readSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Libc, platform, readLibc } from "../../base/system/platform.ts";
import { PRIVATE_FOLDER } from "../../base/system/private-modes.ts";
import { checkFreeSpace, writeZeros } from "../files/free-space.ts";
import { inheritOwner } from "../files/owner.ts";
import { withOpen } from "../files/system-calls.ts";
import { corrupt } from "../tables/codec.ts";
import { LMDB_MAGIC } from "./page-format.ts";

export function dataFile(path: string): string {
  return join(path, "data.mdb");
}

/** LMDB's lock file in the folder `path`, through which all processes that use the database coordinate. */
export function lockFile(path: string): string {
  return join(path, "lock.mdb");
}

/**
 * Whether the folder `path` contains a data file.
 * @throws a file system error if that cannot be determined.
 */
export function hasDataFile(path: string): boolean {
  return exists(dataFile(path));
}

/** Whether the folder `path` has no data file, or an empty one, which LMDB would take for a new database. */
export function isBlank(path: string): boolean {
  return (statSync(dataFile(path), { throwIfNoEntry: false })?.size ?? 0) === 0;
}

/**
 * Replaces LMDB's lock file in the folder `path`, if there is one. A paused process keeps its locks in the old file.
 * Until it resumed, no process could write to the database, and none with the same pid could use it at all; in
 * containers the pid is usually 1.
 *
 * On Windows the file stays. It cannot be deleted while LMDB has it open in any process, and otherwise it has no locks.
 */
export function renewLockFile(path: string): void {
  if (platform.locksOpenFiles || !exists(lockFile(path))) return;
  rmSync(lockFile(path));
  writeZeros(lockFile(path), LOCK_BYTES);
}

/*
 * LMDB's lock file begins with the magic number, and has a mutex after 24 bytes. Both C libraries mark a mutex that
 * processes share with the same bit: musl in its first word, and glibc in its fifth, which musl leaves at zero.
 */
const MUSL_KIND_AT = 24;
const GLIBC_KIND_AT = 40;
const SHARED_MUTEX = 128;
/** The kind of a mutex that glibc has destroyed. musl leaves such a mutex usable. */
const DESTROYED_MUTEX = -1;
const kind = new Int32Array(1);

/** Whether glibc has destroyed the mutexes of this open lock file. LMDB begins with the first. */
export function hasDestroyedMutexes(descriptor: number): boolean {
  return readSync(descriptor, kind, 0, kind.byteLength, GLIBC_KIND_AT) > 0 && kind[0] === DESTROYED_MUTEX;
}

/**
 * The C library that last initialized LMDB's lock file in the folder `path`, if it is not that of this process. LMDB
 * cannot tell their mutexes apart, and would wait forever for one while a process with that library has the store open.
 *
 * This process must not have the store open: closing any descriptor of a file releases the process's locks on it.
 * @throws file system errors.
 */
export function foreignLibc(path: string): Libc | undefined {
  if (!platform.isLinux || !exists(lockFile(path))) return undefined;
  const words = new Uint32Array(GLIBC_KIND_AT / 4 + 1);
  withOpen(lockFile(path), "r", (descriptor) => readSync(descriptor, words, 0, words.byteLength, 0));
  const isShared = (at: number) => ((words[at / 4] ?? 0) & SHARED_MUTEX) !== 0;
  if (words[0] !== LMDB_MAGIC || !(isShared(GLIBC_KIND_AT) || isShared(MUSL_KIND_AT))) return undefined;
  const libc = isShared(GLIBC_KIND_AT) ? "glibc" : "musl";
  return libc === (readLibc() ?? libc) ? undefined : libc;
}

function exists(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false }) !== undefined;
}

/**
 * Checks that LMDB can open the content of a store's folder. LMDB can crash the whole process if it cannot, so everything
 * that can be checked in advance is checked here. Only the store's writer may call this, before it opens the store.
 * @param mustExist whether a missing folder is an error. By default it is created, with its parents.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if the data file is truncated or not an LMDB file; a file system error if
 * access is denied or the disk is full.
 */
export function prepareFolder(path: string, { mustExist = false } = {}): void {
  if (!mustExist && mkdirSync(path, { recursive: true, mode: PRIVATE_FOLDER }) !== undefined) inheritOwner(path);
  accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
  checkFreeSpace(path);
  if (exists(lockFile(path))) accessSync(lockFile(path), constants.R_OK | constants.W_OK);
  else writeZeros(lockFile(path), LOCK_BYTES);
  if (foreignLibc(path) !== undefined) renewLockFile(path);
  if (!hasDataFile(path)) return;
  withOpen(dataFile(path), "r+", (descriptor) => checkMetaPages(descriptor, dataFile(path)));
}

/**
 * The size of LMDB's lock file. LMDB maps it into memory, and touching a page that a full disk cannot back would crash
 * the process, so the file is preallocated.
 */
const LOCK_BYTES = 16_384;

/*
 * An LMDB file begins with two meta pages, in the byte order of the machine. The magic number follows the page's header
 * of 24 bytes, and the page size is 24 bytes after it.
 */
const MAGIC_AT = 24;
const PAGE_SIZE_AT = 48;
const META_BYTES = 160;

function checkMetaPages(descriptor: number, file: string): void {
  const words = new Uint32Array(META_BYTES / 4);
  let length = readSync(descriptor, words, 0, META_BYTES, 0);
  // LMDB treats an empty file as a new one.
  if (length === 0) return;
  for (const meta of [0, 1]) {
    if (meta === 1) length = readSync(descriptor, words, 0, META_BYTES, words[PAGE_SIZE_AT / 4] ?? 0);
    if (length < META_BYTES || words[MAGIC_AT / 4] !== LMDB_MAGIC) {
      throw corrupt(`${file} is truncated or not an LMDB database`);
    }
  }
}
