import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import { isSoak } from "../built/seed.ts";

/** The folder with what earlier versions have written. */
const DATA = fileURLToPath(new URL("data", import.meta.url));

/** The archive with the examples of the last release. */
export const EXAMPLES = join(DATA, "examples.tar.br");

/** The commits of the versions whose data `make.ts` has recorded. */
const VERSIONS = readdirSync(DATA).filter((name) => /^[0-9a-f]{7}$/.test(name));

/** The builds that have recorded data, from the oldest to the last release. */
const BUILDS = `
  4c49051 b8fe180 fa05662 02c3e64 28e97a9 3ffd07a 3a4458e 9923af4 1e97b49 b6c1543 ea6ca9d 5f1357b 02e79bc 24e22a3
  ce37a9e a59e1bf cd1bf9a 9986fad efff7d5 9d984c0 09d8e6b 456e380 c036d23 86f1005 3582db5 90eb0ef ec3c4a1 49e4e41
  7b6c633 54da42e c759841`
  .trim()
  .split(/\s+/);

/** Of the builds that have made a recording, CI opens the oldest and the last release. The soak opens all. */
function toOpen(versions: string[], always: readonly string[] = []): string[] {
  if (isSoak()) return versions;
  const between = BUILDS.slice(0, -1)
    .filter((build) => versions.includes(build))
    .slice(1);
  return versions.filter((version) => always.includes(version) || !between.includes(version));
}

/** The versions whose folder has this file. */
export function versionsWith(file: string): string[] {
  return toOpen(VERSIONS.filter((version) => existsSync(join(folderOf(version), file))));
}

/**
 * The versions that have made an archive of this name with `make-states.ts`.
 * @param always those whose data is read by code of its own, so that every run opens it.
 */
export function versionsOf(name: string, always?: readonly string[]): string[] {
  const archives = readdirSync(DATA).filter((file) => file.startsWith(`${name}.`) && file.endsWith(".tar.br"));
  return toOpen(
    archives.flatMap((file) => file.split(".")[1] ?? []),
    always,
  );
}

/** The folder with the files of a version. */
export function folderOf(version: string): string {
  return join(DATA, version);
}

/** The lock of a killed process names its machine, for which another one would wait. Its socket cannot be copied. */
export function removeLock(directory: string): void {
  for (const name of readdirSync(directory)) {
    if (name === "lock" || name.startsWith(".lock-")) rmSync(join(directory, name));
  }
}

/** Packs the content of a folder into an archive. It needs GNU tar. */
export function pack(folder: string, archive: string): void {
  const args = ["-C", folder, "-c", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "."];
  const tar = execFileSync("tar", args, { maxBuffer: Number.POSITIVE_INFINITY });
  // All peers have the same content, so the window must be large enough to reach from one to the next.
  const params = { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS };
  writeFileSync(archive, brotliCompressSync(tar, { params }));
}

/** Unpacks an archive in the folder of a version. Creates `folder` if it is missing. */
export function unpack(version: string, name: string, folder: string): void {
  mkdirSync(folder, { recursive: true });
  unpackFile(join(folderOf(version), `${name}.tar.br`), folder);
}

/** Unpacks an archive into a folder that exists. */
export function unpackFile(archive: string | URL, folder: string): void {
  const tar = brotliDecompressSync(readFileSync(archive));
  execFileSync("tar", ["-x", "-C", folder], { input: tar });
}

/** The text of one file in an archive. */
export function readPacked(archive: string, file: string): string {
  const tar = brotliDecompressSync(readFileSync(archive));
  return execFileSync("tar", ["-xO", `./${file}`], { input: tar, encoding: "utf8" });
}

/** The promises that users rely on, and what a developer must do who needs to change something. */
const PROMISES = {
  stored:
    "a directory that it has stored opens with all of its content. Give a changed format a higher number, and read or convert " +
    "the old format, with a test",
  backup:
    "a backup that it has made can be restored. Give a changed format a higher number, and still read the old format; " +
    "docs/internals/formats.md has what users were told",
  recorded:
    "its recordings can be read. If the algorithm must behave differently from now on, `replay` may throw a ReplayError: then " +
    "expect that error here",
} as const;

/** Runs a test of a promise. If it fails, the error begins with the broken promise and what to do. */
export async function keep(
  promise: keyof typeof PROMISES,
  version: string,
  work: () => Promise<void> | void,
): Promise<void> {
  try {
    await work();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`A promise to users of ${version} is broken: ${PROMISES[promise]}.\n${reason}`, { cause });
  }
}
