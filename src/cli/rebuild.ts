import { rebuildPeers } from "../cluster/backup/rebuild.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { refuseArchives } from "./archives.ts";
import { declareCommand, runDeclared } from "./declaration.ts";
import { stdout } from "./output.ts";
import { asPath } from "./values.ts";

const DETAILS = `The cluster in the directory must be stopped. Fewer than a majority of its voters may be lost, and the others' stores must be
sound. Each lost peer gets a copy of the most up-to-date log, and a term in which no peer has voted. What is left of its
old folder is moved aside, not deleted. If a rebuild was interrupted, run it again with the same arguments.

If the cluster has several directories, one is enough, unless they have moved since it last ran. Name further ones after the
first, with a slash as in ./b, which tells them from peers. If a disk is lost, create an empty folder at the path of its
directory, and name that too.

Exit codes: 0 all of these peers have new stores, 1 it failed, 2 wrong usage.`;

/** The subcommand `rebuild`. @returns the exit code. @throws UsageError; RaftError as `rebuildPeers` does. */
export function rebuild(args: string[]): Promise<number> {
  const command = declareCommand("flotilla rebuild", "Creates new stores for peers that have lost theirs.", DETAILS)
    .usage("<directory> <peer>...")
    .argument("<directory>")
    .argument("[peer...]");
  return runDeclared(command, args, (_, positionals) => run(positionals.map(asPath) as [string, ...string[]]));
}

async function run([directory, ...others]: [string, ...string[]]): Promise<number> {
  const directories = others.filter((word) => /[\\/]/.test(word));
  const lost = others.filter((word) => !directories.includes(word));
  refuseArchives("rebuild", [directory]);
  if (lost.length === 0) throw new UsageError("rebuild: name the peers that are lost; flotilla inspect lists them");
  for (const { peer, from, lastIndex, currentTerm, aside } of await rebuildPeers([directory, ...directories], lost)) {
    const old = aside === undefined ? "" : `; what was left of it is in ${aside}`;
    stdout.write(`${peer} has the log of ${from}, to entry ${lastIndex}, and term ${currentTerm}${old}\n`);
  }
  return 0;
}
