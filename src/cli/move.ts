import { moveFromEtcd, moveToEtcd } from "../services/hosts/index.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { refuseArchives } from "./archives.ts";
import { declareCommand, runDeclared } from "./declaration.ts";
import { type EtcdValues, etcdOptionsOf, withEtcdOptions } from "./etcd/client-flags.ts";
import { interruptible } from "./interrupt.ts";
import { isDirectory, withoutUnmounted } from "./is-directory.ts";
import { stdout } from "./output.ts";
import { resumedInText } from "./restore.ts";
import { asPath, parsePeers } from "./values.ts";

const DETAILS = `The prefix must be empty. The directory stays as it is, so you can go back to it as long as nothing was written in etcd.
With --back it creates a new cluster in an empty directory from the data in etcd. Stop all hosts first;
after hosts were killed it waits about 10 seconds for their leases. It fails if etcd does not answer for 15 seconds.
If a move was interrupted, run it again with the same arguments.

Exit codes: 0 moved and checked, 1 failed, 2 wrong usage, 130 interrupted.`;

interface Values extends EtcdValues {
  readonly back?: true;
  readonly peers?: number | string[];
}

/** The subcommand `move`. @returns the exit code. @throws UsageError; RaftError as `moveToEtcd` and `moveFromEtcd` do. */
export function move(args: string[]): Promise<number> {
  const command = withEtcdOptions(declareCommand("flotilla move", "Moves a stopped cluster to etcd, or back.", DETAILS))
    .usage("<directory>... --etcd <addresses> --prefix <prefix> [options]")
    .argument("[directory...]")
    .option("--back", "moves from etcd to the directory")
    .option("--peers <n>", "with --back: the number of peers, or their names: a,b,c (default: 3)", parsePeers);
  return runDeclared(command, args, run);
}

async function run(values: Values, positionals: string[]): Promise<number> {
  // A cluster is moved back only into directories that all exist.
  const [first, ...others] = values.back ? positionals.map(asPath) : withoutUnmounted(positionals.map(asPath));
  if (first === undefined) throw new UsageError("move: a directory is missing");
  refuseArchives("move", [first]);
  const stray = others.find((path) => !isDirectory(path));
  if (stray !== undefined) throw new UsageError(`move: expected one directory or existing ones, got also "${stray}"`);
  const directory = others.length === 0 ? first : [first, ...others];
  const { peers } = values;
  if (peers !== undefined && !values.back) throw new UsageError("move: --peers goes only with --back");
  const etcd = await etcdOptionsOf("move", values);
  return interruptible("flotilla move: ended early; run it again\n", async (signal) => {
    if (values.back) {
      const moved = await moveFromEtcd(etcd, directory, { signal, peers });
      stdout.write(
        `${directory} has cluster ${moved.cluster} up to entry ${moved.lastIndex}\n${resumedInText(moved)}` +
          (peers === undefined ? "" : `open it with the option peers: ${JSON.stringify(peers)}\n`) +
          "start it first with the code that the hosts ran, since it replays their log\n",
      );
    } else {
      const { cluster, lastIndex, bytes } = await moveToEtcd(directory, etcd, { signal });
      stdout.write(
        `${values.prefix} in etcd has state machine ${cluster} up to entry ${lastIndex}, ${bytes} bytes, read back and checked\n` +
          "to go back later: stop all hosts, and run this with --back and an empty directory\n",
      );
    }
    return 0;
  });
}
