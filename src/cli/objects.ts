import { existsSync } from "node:fs";
import { parseOptions } from "../cluster/options/supervisor-options.ts";
import { CLASS_NAME } from "../services/object/common/limits.ts";
import { nameOf, SINGLETON } from "../services/object/common/object-names.ts";
import type { StoredObjects } from "../services/object/data/stored-objects.ts";
import { isArchive, needsArchive } from "./archives.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { isDirectory, isFile } from "./is-directory.ts";
import { writeCsv } from "./objects/csv.ts";
import { HISTORY_OPTIONS, parseHistoryView, showHistory } from "./objects/history.ts";
import { jsonOf, printable } from "./objects/printable.ts";
import { QUERY_OPTIONS, type QueryValues, showQuery } from "./objects/query.ts";
import { type Hint, showIds, showObject, showOverview } from "./objects/show.ts";
import { inArchive, inBackup, inDirectories, type Source } from "./objects/source.ts";
import { exportTo, importFrom } from "./objects/transfer.ts";
import { printAll, stderr } from "./output.ts";
import { parsePeers } from "./restore.ts";
import { asSource, parseWithArguments, printAnswer, UsageError } from "./usage.ts";

const HELP = `flotilla objects <directory>: shows the classes, indexes, timers, queues, failures and consumers of open() or replicate()
flotilla objects <directory> <class>: lists the ids of a class; "" shows the object of replicate()
flotilla objects <directory> <class> <id>: shows the fields and timers of an object
flotilla objects <directory> <class> --index <name>: shows a page of an index
flotilla objects <directory> <class> --csv: writes a row for each object, and a column for each field
flotilla objects <directory> <class> [<id>] --history: shows who has changed what, and when

It needs none of the app's code. The cluster may be running: its stores are only read.
The output holds everything that was acknowledged before the command began. As with a backup, it may also hold calls that
were never acknowledged, and that later vanish from the cluster.

In place of the directory you may give a backup file, "-" for a backup on stdin, or an archive: s3://bucket/prefix, or its
folder. The command then restores it into the temporary folder, which needs room for one copy of the data, and removes that
copy at the end. For objects on etcd, first run: flotilla backup --etcd <addresses> --prefix <prefix> <file>

Options:
  --at <time>      with an archive: its state at that time, such as 2026-12-24T10:15:00Z (default: the latest)
  --directory <path>
                   another directory of the cluster; may be repeated. Needed if they have moved since it last ran
  --json           prints one JSON document
  --csv            prints CSV; takes --select, and --index with its options. A text that looks like a formula gets a leading '
  --export <file>  writes all data as JSON Lines; "-" is stdout
  --overwrite      with --export: replaces an existing file once the export is complete
  --import <file>  creates a new cluster from an export; "-" is stdin. The directory must be empty or not exist yet
  --peers <n>      with --import: the number of peers, or their names: a,b,c (default: those of the old cluster)
  --help           this text

Options with --index. A value is JSON, a time such as 2026-01 or 2026-01-31T12:00Z, a bigint such as 5n, or else a string:
  --where <value>  fixes the next leading field; may be repeated. As the last, a time such as 2026-01 finds its whole period
  --from <value>, --to <value>, --prefix <text>
                   bound the field after those; --to is exclusive
  --reverse        begins with the highest key
  --limit <n>      the most objects (default: 100, and with --csv all)
  --after <cursor> continues after a page
  --select <field> shows only this field; may be repeated
  --count          prints only the number of objects

Options with --history:
  --from <time>, --to <time>
                   only entries in this period; --to is exclusive. A time is written as for --at
  --field <name>   only the changes to this field, and erasures; may be repeated
  --by <name>      only the entries of calls with this "by"
  --reverse        begins with the latest entry
  --limit <n>      the most entries (default: 1000)
  --after <position>
                   continues after this entry

Exit codes: 0 success, 1 it failed and nothing was imported, 2 wrong usage, 130 interrupted.
`;

/** The options of `--index` that `--history` shares. */
const RANGE_OPTIONS = ["from", "to", "reverse", "limit", "after"];

type View = (stored: StoredObjects) => AsyncIterable<string | Hint>;

/** The subcommand `objects`. @returns the exit code. @throws UsageError; Error if the data cannot be read or imported. */
export async function objects(args: string[]): Promise<number> {
  const { values, positionals } = parseWithArguments(args, {
    directory: { type: "string", multiple: true },
    at: { type: "string" },
    json: { type: "boolean" },
    csv: { type: "boolean" },
    export: { type: "string" },
    overwrite: { type: "boolean" },
    import: { type: "string" },
    peers: { type: "string" },
    ...QUERY_OPTIONS,
    ...HISTORY_OPTIONS,
    help: { type: "boolean" },
  });
  if (values.help) return printAnswer(HELP);
  const [directory, ...address] = positionals.map((argument, at) => (at === 0 ? asSource(argument) : argument));
  if (directory === undefined) throw new UsageError("objects: a directory is missing");
  checkUsage(values, address);
  const history = values.history && parseHistoryView(address, values);
  const view: View = (stored) =>
    history ? showHistory(stored, history, values.json === true) : viewOf(stored, address, values);
  const isArchived = isArchive(directory);
  if (!isArchived && values.at !== undefined) throw needsArchive("objects", "at", directory);
  const isBackup = isFile(directory) || (directory === "-" && !isDirectory(directory));
  const stray = (["import", "directory"] as const).find((option) => values[option] !== undefined);
  if (stray !== undefined && (isArchived || isBackup))
    throw new UsageError(
      `objects: --${stray} is for directories, but ${directory} is ${isBackup ? "a file" : "an archive"}`,
    );
  if (stray === undefined && !isArchived && !isBackup && !existsSync(directory))
    throw new Error(`${directory} does not exist; expected a cluster's directory, a backup or an archive`);
  const peers = values.peers === undefined ? undefined : parseOptions({ peers: parsePeers(values.peers) }).peers;
  const directories = [directory, ...(values.directory ?? [])];
  const interrupt = listenForInterrupt();
  const { signal } = interrupt;
  const source = isArchived
    ? inArchive(directory, values.at, signal)
    : isBackup
      ? inBackup(directory, signal)
      : inDirectories(directories, signal);
  try {
    if (values.import !== undefined) await importFrom(directory, values.import, peers, signal);
    else if (values.export !== undefined) await exportTo(source, values.export, values.overwrite === true, signal);
    else if (values.csv) await writeCsv(source, address[0] as string, values, signal);
    else await show(source, view, signal);
    return 0;
  } catch (error) {
    // A message may quote the data.
    if (!signal.aborted) throw new Error(printable((error as Error).message), { cause: error });
    if (values.import !== undefined) stderr.write("flotilla objects: ended early, and nothing was imported\n");
    if (values.export !== undefined) stderr.write("flotilla objects: ended early, and there is no export\n");
    return interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}

function checkUsage(values: Readonly<Record<string, unknown>>, [className, id, ...others]: readonly string[]): void {
  const has = (option: string) => values[option] !== undefined;
  const refuse = (why: string) => {
    throw new UsageError(`objects: ${why}`);
  };
  if (className && !CLASS_NAME.test(className) && isDirectory(className)) {
    refuse(`expected the name of a class, got the directory ${jsonOf(className)}; give further ones with --directory`);
  }
  if (others.length > 0) refuse(`expected a directory, a class and an id, got also ${others.map(jsonOf).join(", ")}`);
  if (["json", "export", "import"].filter(has).length > 1) refuse("give only one of --json, --export and --import");
  if (has("csv")) {
    const other = ["json", "export", "import", "history", "count"].find(has);
    if (other !== undefined) refuse(`give only one of --csv and --${other}`);
    if (!className || id !== undefined) refuse("--csv needs a class of open(), and takes no id");
  }
  if (has("overwrite") && !has("export")) refuse("--overwrite needs --export");
  if (has("directory") && has("import"))
    refuse(
      "--import creates one directory, so it takes no --directory: for several, back up the import, and restore that into them",
    );
  if (has("peers") && !has("import")) refuse("--peers needs --import");
  if (values["export"] === "" || values["import"] === "") refuse('expected a file or "-", got ""');
  if (has("index") && has("history")) refuse("give only one of --index and --history");
  for (const option of Object.keys({ ...QUERY_OPTIONS, ...HISTORY_OPTIONS }).filter(has)) {
    const views = RANGE_OPTIONS.includes(option)
      ? ["index", "history"]
      : [option in QUERY_OPTIONS ? "index" : "history"];
    if (option === "select") views.push("csv");
    if (!views.some(has)) refuse(`--${option} needs --${views.join(" or --")}`);
  }
  if (has("history") && !className) refuse("--history needs a class of open()");
  if (has("index") && (!className || id !== undefined)) refuse("--index needs a class, and takes no id");
  if (className === undefined) return;
  if (has("export") || has("import")) refuse("an export holds all classes; filter its lines to get some");
  if (className === SINGLETON ? id : !CLASS_NAME.test(className)) {
    refuse(`expected the name of a class, and then the id as another argument, got ${jsonOf(className)}`);
  }
}

function viewOf(stored: StoredObjects, [className, id]: readonly string[], values: QueryValues): AsyncIterable<string> {
  const isJson = values.json === true;
  if (className === undefined) return showOverview(stored, isJson);
  if (values.index !== undefined) return showQuery(stored, className, values);
  if (id === undefined && className !== SINGLETON) return showIds(stored, className, isJson);
  return showObject(stored, nameOf(className, id ?? ""), isJson);
}

/**
 * Reads everything before it prints, so that a pager holds no read transaction, and a damaged store leaves no partial
 * output.
 */
async function show(source: Source, view: View, signal: AbortSignal) {
  const pieces = await source(async (stored) => {
    const read: (string | Hint)[] = [];
    for await (const piece of view(stored)) read.push(piece);
    return read;
  });
  const output = pieces.filter((piece) => typeof piece === "string");
  await printAll(output, signal);
  for (const piece of pieces) if (typeof piece !== "string") stderr.write(`${piece.hint}\n`);
}
