import { readFile } from "node:fs/promises";
import { messageOf } from "../../../base/errors/thrown.ts";
import { toText } from "../../testing/history-file/text.ts";
import { UsageError } from "../../text/usage-error.ts";
import type { BenchDocument } from "../harness/document.ts";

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
