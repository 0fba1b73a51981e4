import { mkdir, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { describeThrown } from "../../base/thrown.ts";
import { skeletonFor } from "../../testing/grader/skeleton.ts";
import { printAnswer, UsageError } from "../usage.ts";
import { gradeCommand } from "./command-line.ts";

/** `lab --init`: writes the skeleton of a solution. @returns the exit code. @throws UsageError if the file exists. */
export async function init(file: string): Promise<number> {
  if (!/\.[cm]?[jt]s$/.test(file)) {
    throw new UsageError(`--init: expected a file such as raft.ts or raft.js, got "${file}"`);
  }
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, skeletonFor(basename(file)), { flag: "wx" }).catch((error: unknown) => {
    if (describeThrown(error).code !== "EEXIST") throw error;
    throw new UsageError(`--init: ${file} exists, and was left as it is; choose another name`);
  });
  return printAnswer(`Wrote ${file}. Begin with part 3A, and test it with:\n  ${gradeCommand(file, "3A")}\n`);
}
