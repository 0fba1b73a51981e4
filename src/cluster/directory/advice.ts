import { RaftError } from "../../base/errors/errors.ts";
import { shellWord } from "./etcd-directory.ts";

/** For a command that has not found a directory where it was last. */
export const MOVED_ADVICE = "If directories have moved since the cluster last ran, name all of them";

/** For a command that needs a store whose disk is silent. */
export const SILENT_ADVICE =
  "A store whose disk does not answer may be intact. Try again once it answers, or unmount that disk if it has failed";

/** The last resort for an error that says that a majority of the stores cannot be used. */
export function salvageAdvice(directories: readonly string[] = []): string {
  const paths = directories.map(shellWord).join(" ") || "<directory>";
  return (
    "If a majority of the stores is lost for good, restore a backup or the archive, or run " +
    `\`flotilla backup --salvage ${paths} <file>\` and restore that file into an empty directory. It may lack acknowledged commands`
  );
}

/** For a directory whose `cluster.json` and its spares are all lost. */
export function identityAdvice(directory: string): string {
  return (
    `Put back a copy of that file, or run \`flotilla backup --salvage ${shellWord(directory)} <file>\`, which needs ` +
    "only the stores, and restore that file into an empty directory"
  );
}

/** The same error, with advice appended. */
export function withAdvice(error: RaftError, advice: string): RaftError {
  return new RaftError(error.code, `${error.message}. ${advice}`, { cause: error.cause });
}
