import { mkdir, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { describeThrown } from "../../base/errors/thrown.ts";
import { kvSkeleton } from "../../tools/lab/grader/kv/skeleton.ts";
import { skeletonFor } from "../../tools/lab/grader/skeleton.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { printAnswer } from "../usage.ts";
import { gradeCommand } from "./command-line.ts";

const SKELETONS = {
  init: { option: "raft", part: "3A", textOf: (file: string) => skeletonFor(basename(file)) },
  "init-kv": { option: "kv", part: "4A", textOf: (file: string) => kvSkeleton(file.endsWith("ts")) },
};

/** `lab --init` and `lab --init-kv`: writes the skeleton of a solution. @returns the exit code. @throws UsageError if the file exists. */
export async function init(flag: keyof typeof SKELETONS, file: string): Promise<number> {
  const { option, part, textOf } = SKELETONS[flag];
  if (!/\.[cm]?[jt]s$/.test(file)) {
    throw new UsageError(`--${flag}: expected a file such as ${option}.ts or ${option}.js, got "${file}"`);
  }
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, textOf(file), { flag: "wx" }).catch((error: unknown) => {
    if (describeThrown(error).code !== "EEXIST") throw error;
    throw new UsageError(`--${flag}: ${file} exists, and was left as it is; choose another name`);
  });
  return printAnswer(
    `Wrote ${file}. Begin with part ${part}, and test it with:\n  ${gradeCommand({ [option]: file }, part)}\n`,
  );
}
