import { UsageError } from "../tools/text/usage-error.ts";
import { VERSION } from "../version.ts";
import { printAnswer } from "./usage.ts";

/** The uses of flotilla, with their headings in the help. */
const USES = {
  app: "Embed it in an app",
  test: "Test a cluster",
  bench: "Run the benchmarks",
  lab: "Write your own Raft",
  etcd: "Use it with etcd",
} as const;

/** A subcommand of `flotilla`. */
interface Command {
  readonly use: keyof typeof USES;
  readonly summary: string;
  /** @returns the exit code. @throws UsageError for a mistake in the arguments. */
  readonly run: (args: string[]) => Promise<number>;
}

// A command is loaded only to run it, so that `--help` is fast. Its module declares its arguments and options.
const COMMANDS: Readonly<Record<string, Command>> = {
  objects: {
    use: "app",
    summary: "shows the objects and timers of a cluster, a backup or an archive; exports and imports them",
    run: async (args) => (await import("./objects/command.ts")).objects(args),
  },
  inspect: {
    use: "app",
    summary: "shows what is in the stores of a cluster, in a backup or in an archive, and whether it is sound",
    run: async (args) => (await import("./inspect/command.ts")).inspect(args),
  },
  backup: {
    use: "app",
    summary: "copies a running or stopped cluster, or the data of hosts in etcd, to one file",
    run: async (args) => (await import("./backup.ts")).backup(args),
  },
  restore: {
    use: "app",
    summary: "creates a new cluster from a backup, an archive or a snapshot of etcd",
    run: async (args) => (await import("./restore.ts")).restore(args),
  },
  rebuild: {
    use: "app",
    summary: "creates new stores for peers that have lost theirs; the cluster must be stopped",
    run: async (args) => (await import("./rebuild.ts")).rebuild(args),
  },
  demo: {
    use: "test",
    summary: "runs five durable peers under load and faults, and checks all guarantees",
    run: async (args) => (await import("./demo/command.ts")).demo(args),
  },
  simulate: {
    use: "test",
    summary: "simulates clusters with faults in virtual time, and checks every property of Raft",
    run: async (args) => (await import("./simulate/command.ts")).simulateSeeds(args),
  },
  check: {
    use: "test",
    summary: "checks whether a history of clients' calls is linearizable",
    run: async (args) => (await import("./check.ts")).check(args),
  },
  bench: {
    use: "bench",
    summary: "measures flotilla on this machine, and compares it with the machine's limits and other programs",
    run: async (args) => (await import("./bench/command.ts")).bench(args),
  },
  lab: {
    use: "lab",
    summary: "runs the tests of MIT's 6.5840 Raft lab, and prints their figures beside MIT's",
    run: async (args) => (await import("./lab/command.ts")).lab(args),
  },
  etcd: {
    use: "etcd",
    summary: "serves etcd's v3 API on this machine, with etcd's own flags",
    run: async (args) => (await import("./etcd/command.ts")).etcd(args),
  },
  move: {
    use: "etcd",
    summary: "moves a stopped cluster to an etcd cluster, where several hosts can share it, or back",
    run: async (args) => (await import("./move.ts")).move(args),
  },
};

const EXIT_CODES = "Exit codes: 0 success, 1 failure, 2 wrong usage, 130 interrupted; check has different ones.";

/**
 * Runs the command line. @returns the exit code.
 * @throws UsageError for a mistake in the arguments.
 */
export async function flotilla([name, ...args]: readonly string[]): Promise<number> {
  if (name === undefined || name === "--") throw new UsageError("a command is missing");
  // Scripts call this often, so it does not load commander.
  if (/^(?:--version|-v+)$/.test(name)) return printAnswer(`${VERSION}\n`);
  const { declareCommand, runDeclared } = await import("./declaration.ts");
  const program = declareCommand("flotilla", "A Raft runtime made of actors.", EXIT_CODES)
    .usage("<command> [options]")
    .option("-v, --version", "the version")
    .helpOption("-h, --help", "this text; after a command, the options of that command")
    .helpCommand(false);
  for (const [word, { use, summary }] of Object.entries(COMMANDS)) {
    program.command(word).summary(summary).helpGroup(`${USES[use]}:`);
  }
  return runDeclared(program, [name], () => (COMMANDS[name] as Command).run(args));
}
