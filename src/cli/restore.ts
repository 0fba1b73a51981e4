import { resolve } from "node:path";
import { restore as restoreCluster } from "../actors/app/backups.ts";
import { type RestoreResult, restoreInto } from "../cluster/backup/make-cluster.ts";
import { shellWord } from "../cluster/directory/etcd-directory.ts";
import { parseOptions } from "../cluster/options/supervisor-options.ts";
import { isEtcdSnapshot } from "../services/etcd/snapshot/as-backup.ts";
import { withSource } from "../services/etcd/snapshot/source.ts";
import type { OpenBackup } from "../storage/backup/read-backup.ts";
import { storageError } from "../storage/tables/codec.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { isArchive, isUrl, needsArchive, reportingToStderr } from "./archives.ts";
import { declareCommand, runDeclared } from "./declaration.ts";
import { interruptible } from "./interrupt.ts";
import { isDirectory } from "./is-directory.ts";
import { stderr, stdout } from "./output.ts";
import { asPath, asSource, parsePeers } from "./values.ts";

const DETAILS = `The directory must be empty or not exist yet. Several directories get one peer each, and must exist.
With "-" as the source a backup is read from stdin. If a restore was interrupted, run it again with the same arguments.

A cluster that is restored from an archive is a copy, which cannot write to that archive. With --take-over it becomes the
archive's writer instead. If the old writer is still running, it stops, and its calls that were not archived are lost.

docs/runtime/backups.md, docs/runtime/archive.md and docs/etcd/server.md describe the three kinds of source.

Exit codes: 0 the cluster is ready, 1 it failed and no cluster was created, 2 wrong usage, 130 interrupted.`;

interface Values {
  readonly peers?: number | string[];
  readonly at?: string;
  readonly takeOver?: true;
}

/** The subcommand `restore`. @returns the exit code. @throws UsageError; RaftError as the function `restore` does. */
export function restore(args: string[]): Promise<number> {
  const command = declareCommand("flotilla restore", "Creates a new cluster.", DETAILS)
    .argument("<source>", "a backup, a snapshot of etcd, or an archive, which is s3://bucket/prefix or its folder")
    .argument("<directory...>", "where the new cluster is stored")
    .option(
      "--peers <n>",
      "the number of peers, or their names: a,b,c (default: those of the old cluster; 1 for etcd's snapshot)",
      parsePeers,
    )
    .option(
      "--at <time>",
      "with an archive: its state at that time, such as 2026-12-24T10:15:00Z (default: the latest). If the archive ends earlier, you get its last state, and a warning with that time",
    )
    .option("--take-over", "with an archive: the new cluster replaces its writer");
  return runDeclared(command, args, run);
}

async function run({ peers, at, takeOver }: Values, positionals: string[]): Promise<number> {
  const file = asSource(positionals[0] as string);
  const [directory, ...others] = positionals.slice(1).map(asPath) as [string, ...string[]];
  if (isUrl(directory)) throw new UsageError("restore: expected the path of a directory last, got a URL");
  const stray = others.find((path) => !isDirectory(path));
  if (stray !== undefined)
    throw new UsageError(`restore: expected a file and existing directories, got also "${stray}"`);
  const target = others.length === 0 ? directory : [directory, ...others];
  const isArchived = isArchive(file);
  if (!isArchived && at !== undefined) throw needsArchive("restore", "at", file);
  if (!isArchived && takeOver) throw needsArchive("restore", "take-over", file);
  const advice = takeOver ? "the old writer may have been stopped already; run the same command again\n" : "";
  const notice = `flotilla restore: ended early, and there is no cluster\n${advice}`;
  return interruptible(notice, async (signal) => {
    if (isArchived) {
      const options = { peers, at, takeOver, signal, ...reportingToStderr() };
      const restored = await restoreCluster(file, target, options);
      stdout.write(archiveReport(restored, file, takeOver === true) + resumedInText(restored));
      return 0;
    }
    const source = file === "-" ? process.stdin : file;
    const names = peers === undefined ? undefined : parseOptions({ peers }).peers;
    const into = (backup: OpenBackup) => {
      const isNumbered = typeof peers === "number" && isEtcdSnapshot(backup.header);
      return restoreInto(target, backup, isNumbered ? memberNames(peers) : names, signal);
    };
    let authentication = "";
    const restored = await withSource(source, signal, into, ({ isAuthEnabled, warning }) => {
      authentication = isAuthEnabled ? "authentication is on\n" : "authentication is off: anyone can read and write\n";
      if (warning !== undefined) stderr.write(`warning: ${warning.message}\n`);
    });
    stdout.write(report(restored, target) + authentication + resumedInText(restored));
    return 0;
  }).catch((error: unknown) => Promise.reject(storageError(`${resolve(directory)} cannot be restored`, error)));
}

function report({ cluster, lastIndex, peers, backup }: RestoreResult, directory: string | string[]): string {
  if (!isEtcdSnapshot(backup) || typeof directory !== "string") {
    return (
      `cluster ${cluster} up to entry ${lastIndex}, with the peers ${peers.join(", ")}\n` +
      `restored from cluster ${backup.cluster}, as it was at ${backup.time}\n`
    );
  }
  const path = shellWord(directory.startsWith("-") ? `./${directory}` : directory);
  return (
    `cluster ${cluster} with the peers ${peers.join(", ")}, restored from a snapshot of etcd. To serve it:\n` +
    `  flotilla etcd --data-dir ${path}${peers.length === 1 ? "" : ` --peers ${peers.length}`}\n`
  );
}

function archiveReport({ cluster, lastIndex, peers, time }: RestoreResult, archive: string, isWriter: boolean): string {
  const role = isWriter
    ? "it has taken over: start the app on it with the same archive"
    : "it is a copy: open it with readOnly: true, since a plain start would run its timers and tasks again (without " +
      "objects, leave out the option archive). To replace the archive's writer, restore with --take-over";
  return (
    `cluster ${cluster} up to entry ${lastIndex}, with the peers ${peers.join(", ")}\n` +
    `restored from ${archive}${time === undefined ? "" : `, as it was at ${time.toISOString()}`}\n${role}\n`
  );
}

/** A notice that an interrupted run had already created the cluster; otherwise empty. */
export function resumedInText({ isResumed }: RestoreResult): string {
  return isResumed ? "an interrupted run had already created it; if it was started since, it keeps its changes\n" : "";
}

/** The member names that `flotilla etcd --peers <count>` uses. */
function memberNames(count: number): string[] {
  return count === 1 ? ["default"] : Array.from({ length: count }, (_, at) => `default${at + 1}`);
}
