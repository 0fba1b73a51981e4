import { moveFromEtcd, moveToEtcd } from "../services/hosts/index.ts";
import { refuseArchives } from "./archives.ts";
import { ETCD_HELP, ETCD_OPTIONS, etcdOptionsOf } from "./etcd-client-flags.ts";
import { interruptible } from "./interrupt.ts";
import { isDirectory, withoutUnmounted } from "./is-directory.ts";
import { stdout } from "./output.ts";
import { parsePeers, resumedInText } from "./restore.ts";
import { asPath, parseWithArguments, printAnswer, UsageError } from "./usage.ts";

const HELP = `flotilla move <directory>... --etcd <addresses> --prefix <prefix>: moves a stopped cluster to etcd

The prefix must be empty. The directory stays as it is, so you can go back to it as long as nothing was written in etcd.
With --back it creates a new cluster in an empty directory from the data in etcd. Stop all hosts first;
after hosts were killed it waits about 10 seconds for their leases. It fails if etcd does not answer for 15 seconds.
If a move was interrupted, run it again with the same arguments.

Options:
${ETCD_HELP}
  --back              moves from etcd to the directory
  --peers <n>         with --back: the number of peers, or their names: a,b,c (default: 3)
  --help              this text

Exit codes: 0 moved and checked, 1 failed, 2 wrong usage, 130 interrupted.
`;

/** The subcommand `move`. @returns the exit code. @throws UsageError; RaftError as `moveToEtcd` and `moveFromEtcd` do. */
export async function move(args: string[]): Promise<number> {
  const { values, positionals } = parseWithArguments(args, {
    ...ETCD_OPTIONS,
    back: { type: "boolean", default: false },
    peers: { type: "string" },
    help: { type: "boolean", default: false },
  });
  if (values.help) return printAnswer(HELP);
  // A cluster is moved back only into directories that all exist.
  const [first, ...others] = values.back ? positionals.map(asPath) : withoutUnmounted(positionals.map(asPath));
  if (first === undefined) throw new UsageError("move: a directory is missing");
  refuseArchives("move", [first]);
  const stray = others.find((path) => !isDirectory(path));
  if (stray !== undefined) throw new UsageError(`move: expected one directory or existing ones, got also "${stray}"`);
  const directory = others.length === 0 ? first : [first, ...others];
  if (values.peers !== undefined && !values.back) throw new UsageError("move: --peers goes only with --back");
  const peers = values.peers === undefined ? undefined : parsePeers(values.peers);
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
