import { mkdir, open, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/errors/thrown.ts";
import { UsageError } from "../../text/usage-error.ts";
import type { BenchDocument } from "../harness/document.ts";
import { chartsOf, fileNameOf } from "./charts.ts";
import { drawReport, TITLE } from "./page.ts";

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

/** Writes the page, each chart and the document into a folder, in place of an earlier report. @returns the path of the page. */
export async function writeReport(folder: string, document: BenchDocument): Promise<string> {
  const page = join(folder, "index.html");
  await writeDocument(join(folder, "results.json"), document);
  await removeCharts(folder, await readFile(page, "utf8").catch(() => ""));
  await writeFile(page, drawReport(document));
  for (const { name, svg } of chartsOf(document)) await writeFile(join(folder, `${name}.svg`), svg);
  return page;
}

/** Removes the files of the charts that an earlier page shows. Any other file may be the user's. */
async function removeCharts(folder: string, page: string): Promise<void> {
  if (!page.includes(TITLE)) return;
  for (const [, caption = ""] of page.matchAll(/<figcaption>([^<]*)/g)) {
    // No character that HTML escapes is part of a file's name.
    await rm(join(folder, `${fileNameOf(caption.replace(/&#?\w+;/g, " "))}.svg`), { force: true });
  }
}
