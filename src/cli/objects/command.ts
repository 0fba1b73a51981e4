import { existsSync } from "node:fs";
import { Option } from "commander";
import { parseOptions } from "../../cluster/options/supervisor-options.ts";
import { CLASS_NAME } from "../../services/object/common/limits.ts";
import { nameOf, SINGLETON } from "../../services/object/common/object-names.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { isArchive, needsArchive } from "../archives.ts";
import { declareCommand, runDeclared } from "../declaration.ts";
import { interruptible } from "../interrupt.ts";
import { isDirectory, isFile } from "../is-directory.ts";
import { printAll, stderr } from "../output.ts";
import { asPath, asSource, parsePeers, repeated } from "../values.ts";
import { writeCsv } from "./csv.ts";
import { type HistoryValues, parseHistoryView, showHistory } from "./history.ts";
import { jsonOf, printable } from "./printable.ts";
import { type QueryValues, showQuery } from "./query.ts";
import { type Hint, showIds, showObject, showOverview } from "./show.ts";
import { inArchive, inBackup, inDirectories, type Source } from "./source.ts";
import { exportTo, importFrom } from "./transfer.ts";

const SUMMARY = "Shows the classes, indexes, timers, queues, failures and consumers of open() or replicate().";
const DETAILS = `With --index, a value is JSON, a time such as 2026-01 or 2026-01-31T12:00Z, a bigint such as 5n, or else a string.
As the last --where, a time finds its whole period. With --history, a value is a time, written as for --at.

The command needs none of the app's code, and only reads, so the cluster may be running. In place of the directory you may
give a backup file, "-" for a backup on stdin, or an archive. docs/objects/data.md has the details.
The output holds everything that was acknowledged before the command began. As with a backup, it may also hold calls that
were never acknowledged, and that later vanish from the cluster.

Exit codes: 0 success, 1 it failed and nothing was imported, 2 wrong usage, 130 interrupted.`;

interface Values extends HistoryValues, Partial<Record<"at" | "export" | "import", string>> {
  readonly directory?: readonly string[];
  readonly csv?: true;
  readonly overwrite?: true;
  readonly peers?: number | string[];
  readonly history?: true;
}

/** Each list of options applies only together with one of those beside it. */
const NEEDS: readonly (readonly [options: (keyof Values)[], oneOf: (keyof Values)[]])[] = [
  [["overwrite"], ["export"]],
  [["peers"], ["import"]],
  [["where", "prefix", "count"], ["index"]],
  [["select"], ["index", "csv"]],
  [["field", "by"], ["history"]],
  [
    ["from", "to", "reverse", "limit", "after"],
    ["index", "history"],
  ],
];

type View = (stored: StoredObjects) => AsyncIterable<string | Hint>;

/** The subcommand `objects`. @returns the exit code. @throws UsageError; Error if the data cannot be read or imported. */
export function objects(args: string[]): Promise<number> {
  const csv = new Option("--csv", "prints a row for each object of a class. A text like a formula gets a leading '");
  const exporting = new Option("--export <file>", 'writes all data as JSON Lines; "-" is stdout');
  const importing = new Option("--import <file>", 'creates a cluster in an empty or new directory; "-" is stdin');
  const command = declareCommand("flotilla objects", SUMMARY, DETAILS)
    .argument("<directory>", "the cluster's directory")
    .argument("[class]", 'lists the ids of this class; "" shows the object of replicate()')
    .argument("[id]", "shows the fields and timers of this object")
    .option("--at <time>", "with an archive: its state then, such as 2026-12-24T10:15:00Z (default: the latest)")
    .option("--directory <path>", "another directory of a cluster that has moved; may be repeated", repeated(asPath))
    .option("--json", "prints one JSON document")
    .addOption(csv.conflicts(["json", "export", "import", "history", "count"]))
    .addOption(exporting.argParser(asPath).conflicts(["json", "import"]))
    .option("--overwrite", "with --export: replaces an existing file once the export is complete")
    .addOption(importing.argParser(asPath).conflicts("json"))
    .option("--peers <n>", "with --import: the number of peers, or their names: a,b,c (default: as before)", parsePeers)
    .optionsGroup("An index of a class:")
    .addOption(new Option("--index <name>", "shows a page of this index").conflicts("history"))
    .option("--where <value>", "fixes the next leading field; may be repeated", repeated(String))
    .option("--prefix <text>", "the field after those begins with this text")
    .option("--select <field>", "shows only this field, also with --csv alone; may be repeated", repeated(String))
    .option("--count", "prints only the number of objects")
    .optionsGroup("The history of a class or an object:")
    .option("--history", "shows who has changed what, and when")
    .option("--field <name>", "only the changes to this field, and erasures; may be repeated", repeated(String))
    .option("--by <name>", 'only the entries of calls with this "by"')
    .optionsGroup("With --index or --history:")
    .option("--from <value>", "the lowest value of the field after those of --where, or the earliest time")
    .option("--to <value>", "the upper bound, which is exclusive")
    .option("--reverse", "begins with the highest key, or the latest entry")
    .option("--limit <n>", "the most objects (default: 100, and with --csv all), or entries (default: 1000)")
    .option("--after <cursor>", "continues after a page, or after the entry with this position");
  return runDeclared(command, args, runObjects);
}

async function runObjects(values: Values, [location = "", ...address]: string[]): Promise<number> {
  const directory = asSource(location);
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
  const peers = values.peers === undefined ? undefined : parseOptions({ peers: values.peers }).peers;
  const directories = [directory, ...(values.directory ?? [])];
  const loss = values.import ? "nothing was imported" : values.export && "there is no export";
  return interruptible(loss ? `flotilla objects: ended early, and ${loss}\n` : "", async (signal) => {
    const source = isArchived
      ? inArchive(directory, values.at, signal)
      : isBackup
        ? inBackup(directory, signal)
        : inDirectories(directories, signal);
    if (values.import !== undefined) await importFrom(directory, values.import, peers, signal);
    else if (values.export !== undefined) await exportTo(source, values.export, values.overwrite === true, signal);
    else if (values.csv) await writeCsv(source, address[0] as string, values, signal);
    else await show(source, view, signal);
    return 0;
  }).catch((error: Error) => {
    // A message may quote the data.
    throw new Error(printable(error.message), { cause: error });
  });
}

function checkUsage(values: Values, [className, id]: readonly string[]): void {
  const has = (option: keyof Values) => values[option] !== undefined;
  const refuse = (why: string) => {
    throw new UsageError(`objects: ${why}`);
  };
  if (has("csv") && (!className || id !== undefined)) refuse("--csv needs a class of open(), and takes no id");
  if (has("directory") && has("import"))
    refuse(
      "--import creates one directory, so it takes no --directory: for several, back up the import, and restore that into them",
    );
  if (values.export === "" || values.import === "") refuse('expected a file or "-", got ""');
  for (const [options, oneOf] of NEEDS) {
    const option = options.find(has);
    if (option !== undefined && !oneOf.some(has)) refuse(`--${option} needs --${oneOf.join(" or --")}`);
  }
  if (has("history") && !className) refuse("--history needs a class of open()");
  if (has("index") && (!className || id !== undefined)) refuse("--index needs a class, and takes no id");
  if (className === undefined) return;
  if (has("export") || has("import")) refuse("an export holds all classes; filter its lines to get some");
  if (className === SINGLETON ? id : !CLASS_NAME.test(className)) {
    refuse(
      `expected the name of a class and then an id, got ${jsonOf(className)}; a further directory needs --directory`,
    );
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
