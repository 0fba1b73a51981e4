import { mkdir, open, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/thrown.ts";
import { toText } from "../../testing/history-file/text.ts";
import { UsageError } from "../../text/usage-error.ts";
import type { BenchDocument } from "../harness/document.ts";
import { drawCharts } from "./charts.ts";
import { drawReport } from "./page.ts";

/** Checks that the report can be written before hours are spent measuring. @throws UsageError */
export async function prepareReport(option: string, folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true });
  } catch (error) {
    throw new UsageError(`${option}: "${folder}" cannot be a folder: ${messageOf(error)}`);
  }
  await prepareFile(option, join(folder, "results.json"));
}

/** Checks that a file can be written, without changing its content. @throws UsageError */
export async function prepareFile(option: string, path: string): Promise<void> {
  try {
    await (await open(path, "a")).close();
  } catch (error) {
    throw new UsageError(`${option}: "${path}" cannot be written: ${messageOf(error)}`);
  }
}

export function writeDocument(file: string, document: BenchDocument): Promise<void> {
  return writeFile(file, `${JSON.stringify(document, undefined, 2)}\n`);
}

/** Writes the page, each chart and the document into a folder. @returns the path of the page. */
export async function writeReport(folder: string, document: BenchDocument): Promise<string> {
  const page = join(folder, "index.html");
  await writeDocument(join(folder, "results.json"), document);
  await writeFile(page, drawReport(document));
  for (const { name, svg } of drawCharts(document.results)) await writeFile(join(folder, `${name}.svg`), svg);
  return page;
}

/** Reads a file written by --json. @throws UsageError if it contains anything else. */
export async function readDocument(file: string): Promise<BenchDocument> {
  let document: unknown;
  try {
    document = JSON.parse(toText(await readFile(file)));
  } catch (error) {
    throw new UsageError(`--from: "${file}" cannot be read: ${messageOf(error)}`);
  }
  if (!isDocument(document)) throw new UsageError(`--from: "${file}" was not written by --json`);
  return document;
}

/** Whether a value has the shape of a document. The file may come from another program. */
function isDocument(value: unknown): value is BenchDocument {
  if (typeof value !== "object" || value === null) return false;
  const { format, machine, results, skipped } = value as Partial<Record<keyof BenchDocument, unknown>>;
  const isMachine = typeof machine === "object" && machine !== null && "versions" in machine;
  return format === 1 && isMachine && Array.isArray(results) && Array.isArray(skipped);
}
