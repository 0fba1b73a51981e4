import { randomUUID } from "node:crypto";
import { link, mkdir, readdir, readFile, rename, rm, rmdir, stat, unlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { equalBytes } from "../../../base/bytes/bytes.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { modeInside, PRIVATE_FOLDER } from "../../../base/system/private-modes.ts";
import { codeOf, ignoring } from "../../../storage/files/system-calls.ts";
import { performance, wallNow } from "../../../timers.ts";
import { flushFolder, inheritOwner, writeDurably } from "./async-files.ts";
import type { Bucket } from "./bucket.ts";
import { bucketAborted, bucketFailure, isArchiveName } from "./bucket-rules.ts";
import { FileQueue } from "./file-queue.ts";

/** The subfolder in which a file is written, before it gets its name. */
const UNFINISHED = ".unfinished";
/** What is this old in {@link UNFINISHED} was left by a kill. If its writer is alive after all, its `create` fails. */
const LEFTOVER_MS = 10 * 60_000;
/** Long enough to flush a piece of a base to a slow disk. */
const STALL_MS = 30_000;
/** The most files that one turn in the queue deletes, so that retention does not hold up a segment. */
const DELETES = 64;

/** What `link` fails with where there are no hard links: FAT, exFAT, and some network and FUSE file systems. */
const NO_LINKS = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EINVAL", "EISDIR", "EXDEV", "EMLINK"];

const ADVICE: Readonly<Record<string, string>> = {
  EACCES: "Give this user access to the folder and its files",
  EDQUOT: "Raise the quota, or lower retainMs",
  ENOSPC: "Free some space, or lower retainMs",
  ENOTDIR: "An archive is a folder, and a part of this path is a file",
  EROFS: "Mount the file system for writing",
};

/** The queue of each folder. It outlives a bucket, so that opening a hung folder again blocks no further thread. */
const queues = new Map<string, FileQueue>();

/**
 * An archive in a folder. A missing folder is empty if its parent exists. The parent is never created, since it may be a
 * disk that is not mounted. All I/O is asynchronous.
 */
export class FolderBucket implements Bucket {
  readonly url: string;
  readonly trustMs = 0;
  readonly deletesInBulk = true;
  readonly #queue: FileQueue;
  #sweptAt = Number.NEGATIVE_INFINITY;

  /** @param path an absolute path. */
  constructor(path: string, stallMs = STALL_MS) {
    this.url = path;
    this.#queue = queues.getOrInsertComputed(path, () => new FileQueue(stallMs));
  }

  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#run(`read ${name}`, signal, () => this.#unlessMissing(readFile(join(this.url, name))));
  }

  create(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<boolean> {
    return this.#run(`write ${name}`, signal, async () => {
      const [file, unfinished] = [join(this.url, name), join(this.url, UNFINISHED)];
      await this.#makeFolders(unfinished, dirname(file));
      await this.#sweep(unfinished);
      const draft = join(unfinished, randomUUID());
      try {
        await writeDurably(draft, bytes);
        const isCreated = (await publishByLink(draft, file)) ?? (await publishByClaim(draft, file, bytes));
        // Also if it existed: it may be from an attempt that failed before this flush.
        await flushFolder(dirname(file));
        return isCreated;
      } finally {
        await unlink(draft).catch(() => undefined);
      }
    });
  }

  async *list(folder: string, after = "", signal?: AbortSignal): AsyncIterable<string> {
    const read = () => this.#unlessMissing(readdir(join(this.url, folder)));
    const names = (await this.#run(`list ${folder}/`, signal, read)) ?? [];
    yield* names.filter((name) => name > after && isArchiveName(name)).sort();
  }

  async delete(names: readonly string[], signal?: AbortSignal): Promise<void> {
    for (let at = 0; at < names.length; at += DELETES) {
      const some = names.slice(at, at + DELETES);
      await this.#run(`delete ${some[0]}${some.length > 1 ? " and others" : ""}`, signal, async () => {
        for (const name of some) await this.#unlessMissing(unlink(join(this.url, name)));
        // Retention relies on the order of its calls, also after a power failure.
        for (const folder of new Set(some.map(dirname))) await this.#unlessMissing(flushFolder(join(this.url, folder)));
      });
    }
  }

  now(signal?: AbortSignal): Promise<number> {
    return this.#run("read the clock", signal, async () => {
      const unfinished = join(this.url, UNFINISHED);
      await this.#makeFolders(unfinished);
      return clockOf(unfinished);
    });
  }

  createdAt(name: string, signal?: AbortSignal): Promise<number | undefined> {
    const read = async () => (await this.#unlessMissing(stat(join(this.url, name))))?.mtimeMs;
    return this.#run(`read ${name}`, signal, read);
  }

  close(): void {
    // No file stays open between calls.
  }

  async #run<Result>(action: string, signal: AbortSignal | undefined, task: () => Promise<Result>): Promise<Result> {
    try {
      return await this.#queue.run(task, signal);
    } catch (error) {
      if (signal?.aborted) throw bucketAborted(this.url, signal);
      const advice = ADVICE[codeOf(error) ?? ""];
      throw bucketFailure(this.url, action, messageOf(error) + (advice === undefined ? "" : `. ${advice}`), error);
    }
  }

  async #unlessMissing<Result>(operation: Promise<Result>): Promise<Result | undefined> {
    const result = await ignoring(["ENOENT"], operation);
    if (result === undefined) await this.#checkParent();
    return result;
  }

  async #makeFolders(...folders: string[]): Promise<void> {
    await this.#checkParent();
    await makeFolder(this.url, PRIVATE_FOLDER);
    const mode = modeInside((await stat(this.url)).mode);
    for (const folder of folders) await makeFolder(folder, mode);
  }

  async #checkParent(): Promise<void> {
    const parent = dirname(this.url);
    if (!(await exists(parent))) throw new Error(`the folder ${parent} does not exist. Create it, or mount its disk`);
  }

  /** Removes leftovers now and then. A failure to do so must not stop the archive. */
  async #sweep(unfinished: string): Promise<void> {
    if (performance.now() - this.#sweptAt < LEFTOVER_MS) return;
    this.#sweptAt = performance.now();
    const names = await readdir(unfinished);
    if (names.length === 0) return;
    const now = Math.min(wallNow(), await clockOf(unfinished));
    for (const name of names) {
      const path = join(unfinished, name);
      await stat(path)
        .then(({ mtimeMs }) => (now - mtimeMs > LEFTOVER_MS ? rm(path, { recursive: true }) : undefined))
        .catch(() => undefined);
    }
  }
}

/** The time that a file system gives a new file. If it is too full even for an empty one, that of the folder's last change. */
async function clockOf(folder: string): Promise<number> {
  const probe = join(folder, randomUUID());
  try {
    await ignoring(["ENOSPC", "EDQUOT"], writeFile(probe, "", { flag: "wx" }));
    return ((await ignoring(["ENOENT"], stat(probe))) ?? (await stat(folder))).mtimeMs;
  } finally {
    await unlink(probe).catch(() => undefined);
  }
}

/** Gives a draft its name, unless that exists. @returns whether it did, or undefined if there are no hard links. */
async function publishByLink(draft: string, file: string): Promise<boolean | undefined> {
  try {
    await link(draft, file);
    return true;
  } catch (error) {
    if (NO_LINKS.includes(codeOf(error) ?? "")) return undefined;
    if (codeOf(error) !== "EEXIST") throw error;
    // If a file server's reply was lost, the request is repeated, and fails although it has succeeded.
    return (await stat(draft)).nlink > 1;
  }
}

/**
 * Like {@link publishByLink}, with renames. Renaming a file replaces its target, but renaming a folder fails if the target
 * has content. So a draft first moves, inside a folder, to the claim of its name, which holds one draft at a time. Only
 * from there does it get the name, if that is still free. Any writer takes this last step, so a kill blocks nobody.
 */
async function publishByClaim(draft: string, file: string, bytes: Uint8Array): Promise<boolean> {
  if (await exists(file)) return false;
  const wrapper = `${draft}.folder`;
  const claim = join(dirname(draft), `${basename(dirname(file))}.${basename(file)}.claim`);
  try {
    await mkdir(wrapper);
    await rename(draft, join(wrapper, basename(draft)));
    // Windows reports an existing target as EPERM.
    await ignoring(["ENOTEMPTY", "EEXIST", "EPERM"], rename(wrapper, claim));
    for (const name of (await ignoring(["ENOENT"], readdir(claim))) ?? []) {
      const claimed = join(claim, name);
      const isDue = isArchiveName(name) && !(await exists(file));
      await ignoring(["ENOENT"], isDue ? rename(claimed, file) : unlink(claimed));
    }
    await rmdir(claim).catch(() => undefined);
    return equalBytes(await readFile(file), bytes);
  } finally {
    await rm(wrapper, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Creates a folder durably, unless it exists. */
async function makeFolder(folder: string, mode: number): Promise<void> {
  if (await exists(folder)) return;
  await ignoring(["EEXIST"], mkdir(folder, mode));
  await inheritOwner(folder);
  await flushFolder(dirname(folder));
}

async function exists(path: string): Promise<boolean> {
  return (await ignoring(["ENOENT"], stat(path))) !== undefined;
}
