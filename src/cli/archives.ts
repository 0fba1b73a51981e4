import { existsSync, opendirSync } from "node:fs";
import { join } from "node:path";
import type { RestoreOptions } from "../actors/app/backups.ts";
import { formatBytes } from "../base/quantities.ts";
import { archiveUrl, isArchiveSource } from "../cluster/archive/location.ts";
import { IDENTITY_FILE, SPARE_FILE } from "../cluster/directory/identity-file.ts";
import { wallNow } from "../timers.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { stderr } from "./output.ts";

const PROGRESS_MS = 2_000;
/** The folders by which an archive is recognized. The names of their files begin with a segment's number. */
const FOLDERS = ["log", "bases", "takeovers"];
const NUMBERED = /^\d{12}/;

/** Whether an argument names an archive: it is a URL, or a folder with an archive's files and no cluster. */
export function isArchive(argument: string): boolean {
  if (!existsSync(argument)) return isArchiveSource(argument);
  if ([IDENTITY_FILE, SPARE_FILE].some((file) => existsSync(join(argument, file)))) return false;
  return FOLDERS.some((folder) => hasNumberedFile(join(argument, folder)));
}

/** Stops at the first one, since the log may have a million. */
function hasNumberedFile(path: string): boolean {
  try {
    using folder = opendirSync(path);
    for (let entry = folder.readSync(); entry !== null; entry = folder.readSync()) {
      if (NUMBERED.test(entry.name)) return true;
    }
    return false;
  } catch {
    // The command reports a path that it cannot use.
    return false;
  }
}

/** The error for an option that only an archive supports. */
export function needsArchive(command: string, option: string, argument: string): UsageError {
  const expected = `the folder or the s3: URL in the app's option "archive"`;
  return new UsageError(`${command}: --${option} needs an archive, which is ${expected}, got "${argument}"`);
}

/** For a command that takes only directories of clusters. @throws UsageError if one is an archive. */
export function refuseArchives(command: string, directories: readonly string[]): void {
  const archive = directories.find(isArchive);
  if (archive === undefined) return;
  // This refuses other URLs, and quotes no credentials.
  const url = archiveUrl(command, archive);
  throw new UsageError(
    `${command}: expected a cluster's directory, but ${url} is an archive. To make a directory of it: flotilla restore <archive> <directory>`,
  );
}

/** Whether an argument is a URL, which as a path would name a folder such as "s3:". */
export function isUrl(argument: string): boolean {
  return !existsSync(argument) && isArchiveSource(argument);
}

/** Options with which a restore reports its warnings, and every few seconds its progress, on stderr. */
export function reportingToStderr(): Pick<RestoreOptions, "onProgress" | "onWarning"> {
  let reportedAt = wallNow();
  return {
    onProgress({ bytes, time }) {
      if (wallNow() - reportedAt < PROGRESS_MS) return;
      reportedAt = wallNow();
      stderr.write(`restoring: ${formatBytes(bytes)} read, up to ${time.toISOString()}\n`);
    },
    onWarning: ({ message }) => stderr.write(`warning: ${message}\n`),
  };
}
