import { mkdir, open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/errors/thrown.ts";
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
