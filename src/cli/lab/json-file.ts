import { writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { messageOf } from "../../base/errors/thrown.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { stdout } from "../output.ts";

/** Where the figures go as JSON: `--json` and `--json-file`. */
export interface JsonTargets {
  readonly json: boolean;
  readonly jsonFile: string | undefined;
}

/**
 * Empties the file before any test runs, so that a command that ends early leaves no earlier figures in it.
 * @param inputs the solution's files, which must not be overwritten.
 * @throws UsageError if it cannot be written.
 */
export async function prepareJsonFile(file: string, inputs: readonly (string | undefined)[]): Promise<void> {
  if (inputs.some((input) => input !== undefined && resolve(input) === resolve(file))) {
    throw new UsageError(`--json-file: "${file}" is the solution; name another file, such as grade.json`);
  }
  await writeFile(file, "").catch((error: unknown) => {
    throw new UsageError(`--json-file: "${file}" cannot be written: ${messageOf(error)}`);
  });
}

export async function writeJson(figures: unknown, { json, jsonFile }: JsonTargets): Promise<void> {
  const text = `${JSON.stringify(figures, undefined, 2)}\n`;
  if (jsonFile !== undefined) await writeFile(jsonFile, text);
  if (json) stdout.write(text);
}
