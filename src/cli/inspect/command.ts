import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../base/errors/thrown.ts";
import { judgeStore } from "../../cluster/backup/stored-logs.ts";
import { readWatermarks, type Watermarks } from "../../cluster/directory/watermark-file.ts";
import { isSilence } from "../../storage/inspection/hung-disk.ts";
import { hasGone, inspectStore } from "../../storage/inspection/inspect-store.ts";
import { StoreReader } from "../../storage/inspection/read-store.ts";
import { EMPTY_REPORT } from "../../storage/inspection/store-report.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { isArchive } from "../archives.ts";
import { declareCommand, runDeclared } from "../declaration.ts";
import { isDirectory, isFile, presentOf } from "../is-directory.ts";
import { stdout } from "../output.ts";
import { asPath, asSource } from "../values.ts";
import { archiveInText, archiveToJson, readWholeArchive } from "./archive.ts";
import { readWholeBackup } from "./backup.ts";
import { comparedInText, compareReplicas } from "./compare.ts";
import { type Entry, readEntry } from "./entries.ts";
import { backupInText, backupToJson, type Inspected, inText, toJson } from "./report.ts";
import { type FoundStore, findStores } from "./stores.ts";
import { verdictInText, verdictOf } from "./verdict.ts";

const SUMMARY = "Shows what is in the stores of a cluster, in a backup or in an archive, and whether it is sound.";
const DETAILS = `The directory is that of a cluster, or of a single peer's store. The cluster may be running. Its data is not changed. Each
store is read in a separate process, so that a broken store cannot crash the command. If the cluster has several
directories, one is enough, unless they have moved since it last ran. The report ends with a verdict: whether these stores let
the cluster start, and the commands that repair them.

An archive is s3://bucket/prefix, or its folder. The command checks each of its files, and lists the times that can be
restored and the gaps. An empty one counts as broken. Of the options, only --json applies.

Exit codes: 0 everything is sound, 1 something is broken, 2 wrong usage.`;

type Range = readonly [number, number] | undefined;

interface Values {
  readonly entries?: Range;
  readonly compare?: true;
  readonly machine?: string;
  readonly json?: true;
}

/** The subcommand `inspect`. @returns the exit code. @throws UsageError */
export function inspect(args: string[]): Promise<number> {
  const command = declareCommand("flotilla inspect", SUMMARY, DETAILS)
    .argument("<source...>", 'directories, a backup file, "-" for a backup on stdin, or an archive')
    .option("--entries <a..b>", "also prints the log entries from index a to b; either may be left out", parseRange)
    .option("--compare", "also compares the replicas' states. The cluster must be stopped; a copy of it is run")
    .option("--machine <name>", "for --compare: durable-map, etcd, objects or a module (default: the map)", asPath)
    .option("--json", "prints one JSON document, with bytes as base64 and bigints as strings");
  return runDeclared(command, args, (values: Values, sources) => {
    const reader = new StoreReader();
    return inspectWith(reader, values, sources).finally(() => reader.close());
  });
}

async function inspectWith(reader: StoreReader, values: Values, sources: string[]): Promise<number> {
  const [directory = "", ...others] = await presentOf(sources.map(asSource), reader);
  if (isArchive(directory)) {
    if (others.length > 0) throw new UsageError(`inspect: expected one archive, got also "${others[0]}"`);
    const option = (["entries", "compare", "machine"] as const).find((name) => values[name]);
    if (option !== undefined)
      throw new UsageError(`--${option}: ${directory} is an archive; restore it, and inspect the copy`);
    const archive = await readWholeArchive(directory);
    stdout.write(values.json ? archiveToJson(archive) : archiveInText(archive));
    return archive.problems.length === 0 ? 0 : 1;
  }
  const stray = others.find((path) => !isDirectory(path) || !isDirectory(directory));
  if (stray !== undefined)
    throw new UsageError(`inspect: expected a file or existing directories, got also "${stray}"`);
  const range = values.entries;
  if (values.machine !== undefined && !values.compare) throw new UsageError("--machine: it needs --compare");
  if (directory === "-" || isFile(directory)) {
    if (values.compare) throw new UsageError("--compare: a backup has only one replica");
    const backup = await readWholeBackup(directory, range);
    stdout.write(values.json ? backupToJson(backup) : backupInText(backup));
    return backup.problems.length === 0 ? 0 : 1;
  }
  const { found, stores } = await inspectAll(reader, directory, others, range);
  const cluster = { directory: found.directory, cluster: found.cluster, problems: found.problems };
  const verdict = verdictOf(found, stores);
  // The comparison needs a copy that starts.
  const compared =
    values.compare && (verdict?.starts || found.stored === undefined)
      ? await compareReplicas(found, stores, values.machine)
      : undefined;
  if (values.json) stdout.write(toJson(cluster, stores, { compared, verdict }));
  else
    stdout.write(
      inText(cluster, stores) + (compared === undefined ? "" : comparedInText(compared)) + verdictInText(verdict),
    );
  const isSound = found.problems.length === 0 && stores.every(({ report }) => report.problems.length === 0);
  return isSound && compared?.equal !== false ? 0 : 1;
}

/** A store that is created or deleted meanwhile looks broken, so a problem counts only if the peers have stayed the same. */
async function inspectAll(reader: StoreReader, directory: string, others: string[], range: Range) {
  const find = () =>
    reader.call("cli/inspect/stores", { findStores }, directory, others).catch((error: Error) => {
      throw error.name === "UsageError" ? new UsageError(error.message) : error;
    });
  for (;;) {
    const found = await find();
    // They come first, since the stores of a running cluster advance.
    const watermarks = await reader.call("cluster/directory/watermark-file", { readWatermarks }, found.folders);
    const stores: Inspected[] = [];
    for (const store of found.stores) stores.push(await inspectOne(reader, store, watermarks, range));
    const isSound = stores.every(({ report }) => report.problems.length === 0);
    if (isSound || isDeepStrictEqual(found.stores, (await find()).stores)) return { found, stores };
  }
}

async function inspectOne(reader: StoreReader, store: FoundStore, marks: Watermarks, range: Range): Promise<Inspected> {
  const { peer, path, isNew, absence, isSilent = false } = store;
  if (absence !== undefined)
    return { peer, path, report: { ...EMPTY_REPORT, problems: [absence] }, entries: [], isUnread: isSilent, isSilent };
  const entries: Entry[] = [];
  const onEntries = (read: readonly Parameters<typeof readEntry>[0][]) => {
    for (const entry of read) entries.push(readEntry(entry));
  };
  try {
    const options = { isNew, entries: range, onEntries, hung: reader.hung };
    const read = isNew && (await hasGone(path, reader)) ? EMPTY_REPORT : await inspectStore(path, options);
    const { problems: damage, doubt } = judgeStore(read, store.expected, marks[read.identity?.store ?? ""]);
    const problems = [...damage, doubt, store.refusal].filter((problem) => problem !== undefined);
    const isBlank = read.format === undefined && damage.length === 0;
    const remarks = isBlank ? ["it was never started"] : read.remarks.filter((remark) => !problems.includes(remark));
    const isIntact = !isBlank && damage.length === 0;
    return { peer, path, report: { ...read, problems, remarks }, entries: range && entries, isIntact };
  } catch (error) {
    const problems = [messageOf(error)];
    return {
      peer,
      path,
      report: { ...EMPTY_REPORT, problems },
      entries: undefined,
      isUnread: true,
      isSilent: isSilence(error),
    };
  }
}

function parseRange(text: string): readonly [number, number] {
  const [, from, to] = /^(\d*)\.\.(\d*)$/.exec(text) ?? [];
  const range = [Number(from || 1), to ? Number(to) : Number.MAX_SAFE_INTEGER] as const;
  if (from === undefined || range[0] > range[1] || !range.every(Number.isSafeInteger)) {
    throw new UsageError("expected two indices such as 10..20");
  }
  return range;
}
