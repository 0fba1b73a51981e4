import { backup as writeBackup } from "../actors/backups.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { isDirectory, withoutUnmounted } from "./is-directory.ts";
import { parseWithArguments, UsageError } from "./usage.ts";

const HELP = `flotilla backup <directory>... <file>: copies a cluster to one file

If the cluster has several directories, one is enough, unless they have moved since it last ran.

The cluster may be running. It is not disturbed, since its stores are only read. The backup holds every command that was
acknowledged before it began. With "-" as the file it goes to stdout, for example to be compressed:
  flotilla backup ./data - | zstd > data.backup.zst

Options:
  --overwrite  replaces an existing file once the backup is complete
  --help       this text

Exit codes: 0 the backup is complete, 1 it failed and no backup was written, 2 wrong usage, 130 interrupted.
`;

/** The subcommand `backup`. @returns the exit code. @throws UsageError; RaftError as the function `backup` does. */
export async function backup(args: string[]): Promise<number> {
  const { values, positionals } = parseWithArguments(args, {
    overwrite: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  });
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  if (positionals.length === 0) throw new UsageError("backup: a directory is missing");
  if (positionals.length === 1) throw new UsageError('backup: say which file to write, or "-" for stdout');
  const directories = withoutUnmounted(positionals.slice(0, -1));
  const file = positionals.at(-1) as string;
  // A mistyped command must not take a second file for an absent directory.
  if (!directories.slice(1).every(isDirectory)) {
    throw new UsageError(`backup: expected existing directories and a file, got also "${file}"`);
  }
  const interrupt = listenForInterrupt();
  try {
    const { signal } = interrupt;
    const target = file === "-" ? process.stdout : file;
    const { cluster, peer, lastIndex, bytes } = await writeBackup(directories, target, { ...values, signal });
    const text = `cluster ${cluster} up to entry ${lastIndex}, from the store of ${peer}, in ${bytes} bytes\n`;
    // Not to stdout: the backup may go there.
    process.stderr.write(text);
    return 0;
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    process.stderr.write("flotilla backup: ended early, and there is no backup\n");
    return interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}
