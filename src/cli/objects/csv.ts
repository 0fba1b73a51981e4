import { createReadStream } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { inChunks } from "../../base/bytes/chunks.ts";
import { nameOf } from "../../services/object/common/object-names.ts";
import { objectLines } from "../../services/object/data/export.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import { textLines } from "../../services/object/data/text-lines.ts";
import { headerOf, textCell } from "../../services/object/plain/csv.ts";
import { printAll, stderr, stdout } from "../output.ts";
import { inTemporaryFolder } from "../temporary-folder.ts";
import { valueCell } from "./csv-cells.ts";
import { jsonOf, printable } from "./printable.ts";
import { allItems, type Item, NO_MATCH, type QueryValues } from "./query.ts";
import { noObjects } from "./show.ts";
import type { Source } from "./source.ts";

/** A row with the columns that were known when it was read. Later ones are appended, so it only needs padding. */
type Row = readonly [columns: number, text: string];

/**
 * Writes the objects of a class, or those that a query finds, to stdout. The header is known only after the last object, so
 * the rows go through a file. Thereby a slow consumer also holds no read transaction, and a failure leaves no partial output.
 * @throws Error if there is no query, and the class has no objects.
 */
export function writeCsv(source: Source, className: string, values: QueryValues, signal: AbortSignal): Promise<void> {
  const { index, select } = values;
  return inTemporaryFolder("csv", async (folder) => {
    const file = join(folder, "rows");
    const { fields, seen, count } = await source(async (stored) => {
      const items = index === undefined ? objectsOf(stored, className) : allItems(stored, className, values);
      const table = await spool(items, select, file, signal);
      if (table.count === 0 && index === undefined) throw await noObjects(stored, className);
      return table;
    });
    await printAll(inChunks(linesOf(file, fields)), signal);
    if (count === 0) return void stderr.write(NO_MATCH);
    for (const name of fields.filter((field) => !seen.has(field))) {
      stderr.write(`no object has the field ${jsonOf(name)}. Each --select takes one whole field\n`);
    }
  });
}

function objectsOf(stored: StoredObjects, className: string): AsyncIterable<Item> {
  return objectLines({ ...stored, records: (prefix) => stored.records(prefix + nameOf(className, "")) });
}

/** Writes a {@link Row} on each line. @returns the columns, the fields that occur, and the number of rows. */
async function spool(
  items: AsyncIterable<Item>,
  select: readonly string[] | undefined,
  file: string,
  signal: AbortSignal,
) {
  // Selecting "id" adds a column only if there is such a field.
  const columns = new Set(select?.filter((name) => name !== "id"));
  const seen = new Set<string>();
  let count = 0;
  async function* rows() {
    for await (const item of items) {
      for (const name of Object.keys(item.fields).filter((field) => select?.includes(field) !== false)) {
        columns.add(name);
        seen.add(name);
      }
      count++;
      const cells = [textCell(item.id), ...Array.from(columns, (name) => cellOf(item, name))];
      yield `${jsonOf([columns.size, cells.join()] satisfies Row)}\n`;
    }
  }
  await writeFile(file, inChunks(rows()), { signal });
  return { fields: [...columns], seen, count };
}

function cellOf({ id, fields, shared }: Item, name: string): string {
  try {
    return Object.hasOwn(fields, name) ? valueCell(fields[name], shared) : "";
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    const problem = `the field ${jsonOf(name)} of ${jsonOf(id)} is too deeply linked to fit into a cell`;
    throw new Error(`${problem}; name the other fields with --select, or use --export`, { cause });
  }
}

async function* linesOf(file: string, fields: readonly string[]): AsyncGenerator<string> {
  // CSV has no escapes, so a file or a pipe gets control characters as they are.
  const shown = stdout.isTTY ? printable : String;
  yield `${shown(headerOf(fields))}\n`;
  for await (const [, line] of textLines(createReadStream(file))) {
    const [columns, text]: Row = JSON.parse(line);
    yield `${shown(text)}${",".repeat(fields.length - columns)}\n`;
  }
}
