import { shellWord } from "../../cluster/directory/etcd-directory.ts";
import type { Files } from "../../tools/lab/grader/run-all.ts";

/** The command that tests a solution, for a shell. */
export function gradeCommand(files: Files, ...args: readonly string[]): string {
  const options = (["kv", "raft"] as const).flatMap((option) => {
    const file = files[option];
    return file === undefined ? [] : [`--${option}`, file.startsWith("-") ? `./${file}` : file];
  });
  return ["npx flotilla lab", ...[...options, ...args].map(shellWord)].join(" ");
}
