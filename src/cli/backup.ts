import { createReadStream } from "node:fs";
import { join, resolve } from "node:path";
import { type BackupResult, makeBackup } from "../cluster/backup/make-backup.ts";
import { shellWord } from "../cluster/directory/etcd-directory.ts";
import { reach } from "../storage/inspection/hung-disk.ts";
import { StoreReader } from "../storage/inspection/read-store.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { isUrl, refuseArchives } from "./archives.ts";
import { declareCommand, runDeclared } from "./declaration.ts";
import { type EtcdValues, etcdOptionsOf, withEtcdOptions } from "./etcd/client-flags.ts";
import { interruptible } from "./interrupt.ts";
import { isDirectory, presentOf } from "./is-directory.ts";
import { printAll, stderr, stdoutStream } from "./output.ts";
import { inTemporaryFolder } from "./temporary-folder.ts";
import { asPath } from "./values.ts";

const DETAILS = `If the cluster has several directories, one is enough, unless they have moved since it last ran.

The cluster or the hosts may be running, since their data is only read. With "-" as the file the backup goes to stdout;
with --etcd it then passes through the temporary folder. docs/runtime/backups.md has the details.

Exit codes: 0 the backup was written, 1 it failed and no backup was written, 2 wrong usage, 130 interrupted.`;

interface Values extends EtcdValues {
  readonly overwrite?: boolean;
  readonly salvage?: boolean;
}

/** The subcommand `backup`. @returns the exit code. @throws UsageError; RaftError as the function `backup` does. */
export function backup(args: string[]): Promise<number> {
  const command = declareCommand("flotilla backup", "Copies a cluster, or the data of hosts, to one file.", DETAILS)
    .usage("<directory>... <file> [options]\n   or: flotilla backup --etcd <addresses> --prefix <prefix> <file>")
    .argument("[path...]")
    .option("--overwrite", "replaces an existing file once the backup is complete")
    .option(
      "--salvage",
      "a last resort: if no majority of the stores can be read, copies the best surviving store. Such a backup may lack acknowledged commands. The output says what is known",
    );
  return runDeclared(withEtcdOptions(command), args, run);
}

async function run(values: Values, positionals: string[]): Promise<number> {
  const isOnEtcd = Object.keys(values).some((option) => option !== "overwrite" && option !== "salvage");
  const [sources, file] = [positionals.slice(0, -1).map(asPath), positionals.map(asPath).at(-1)];
  if (file === undefined && !isOnEtcd) throw new UsageError("backup: a directory is missing");
  const reader = new StoreReader();
  const present = isOnEtcd ? sources : await presentOf(sources, reader).finally(() => reader.close());
  const answering = sources.filter((path) => reach(resolve(path), reader.hung));
  refuseArchives("backup", answering);
  if (file === undefined || (sources.length === 0 && !isOnEtcd))
    throw new UsageError('backup: say which file to write, or "-" for stdout');
  if (isUrl(file)) throw new UsageError('backup: expected a file, got a URL. To upload a backup, give "-" and pipe it');
  return interruptible("flotilla backup: ended early, and there is no backup\n", async (signal) => {
    const report = await (isOnEtcd ? fromEtcd : fromDirectories)(present, file, values, signal, reader.hung);
    // Not to stdout: the backup may go there.
    stderr.write(report);
    return 0;
  });
}

/** @returns the report. */
async function fromDirectories(
  directories: readonly string[],
  file: string,
  { overwrite = false, salvage = false }: Values,
  signal: AbortSignal,
  hung: Set<string>,
) {
  // A mistyped command must not take a second file for an absent directory.
  if (!directories.slice(1).every(isDirectory)) {
    throw new UsageError(`backup: expected existing directories and a file, got also "${file}"`);
  }
  const target = file === "-" ? stdoutStream() : file;
  const result = await makeBackup(directories, target, { overwrite, salvage, signal }, { hung });
  const { cluster, peer, lastIndex, bytes } = result;
  return `cluster ${cluster} up to entry ${lastIndex}, from the store of ${peer}, in ${bytes} bytes\n${salvage ? salvageInText(result) : skippedInText(result, directories)}`;
}

/** @returns the report. */
async function fromEtcd(paths: readonly string[], file: string, values: Values, signal: AbortSignal) {
  const etcd = await etcdOptionsOf("backup", values);
  if (paths.length > 0) throw new UsageError(`backup: with --etcd, expected only the file, got also "${paths[0]}"`);
  if (values.salvage) throw new UsageError("backup: --salvage is for directories, not for --etcd");
  const { backupFromEtcd } = await import("../services/hosts/moving/live-backup.ts");
  const write = (path: string) => backupFromEtcd(etcd, path, { overwrite: values.overwrite === true, signal });
  // The backup may start over, so it goes to stdout through a file.
  const print = async (folder: string) => {
    const path = join(folder, "backup");
    const result = await write(path);
    await printAll(createReadStream(path), signal);
    return result;
  };
  const { cluster, lastIndex, bytes } = await (file === "-" ? inTemporaryFolder("backup", print) : write(file));
  return `cluster ${cluster} up to entry ${lastIndex}, from ${etcd.prefix} in etcd, in ${bytes} bytes\n`;
}

function skippedInText({ skipped }: BackupResult, directories: readonly string[]): string {
  if (skipped === undefined) return "";
  const warnings = skipped.map(({ peer, problem }) => `warning: ${peer} was skipped: ${problem}\n`).join("");
  return `${warnings}the backup is complete. To see what needs repair: flotilla inspect ${directories.map(shellWord).join(" ")}\n`;
}

function salvageInText({ peer, lastIndex, salvage }: BackupResult): string {
  if (salvage === undefined) return "";
  const { hasMajority, unusable, committedIndex } = salvage;
  const lines = unusable.map((store) => {
    const state = store.isSilent ? "unread" : "unusable";
    return `${store.peer} is ${store.peer === peer ? "the last choice" : state}: ${store.problem}`;
  });
  if (hasMajority) {
    lines.push("a majority of the stores was read, so this is an ordinary backup: it has every acknowledged command");
  } else {
    lines.push(
      `SALVAGED without a majority: acknowledged commands that ${peer} did not have are missing, and their number is unknown`,
      committedIndex === 0
        ? "no entry is known to be committed"
        : `entries up to ${committedIndex} are known to be committed`,
    );
    if (committedIndex < lastIndex) {
      lines.push(
        `entries ${committedIndex + 1}..${lastIndex} may include commands that were never committed; a restored cluster applies them all`,
      );
    }
    if (unusable.some(({ isSilent }) => isSilent))
      lines.push("an unread store may be intact, and have the missing commands: try again once its disk answers");
    lines.push("keep the old directories, and run flotilla restore with this backup and an empty directory");
  }
  return lines.map((line) => `${line}\n`).join("");
}
