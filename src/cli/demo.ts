import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../base/busy-files.ts";
import { withLogs } from "./demo/logs.ts";
import { report } from "./demo/report.ts";
import { type DemoResult, run } from "./demo/run.ts";
import { judge } from "./demo/verdict.ts";
import { lineView, liveView } from "./demo/view.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { stderr, stdout } from "./output.ts";
import { parseInteger, parseNumber, parseOptions, printAnswer } from "./usage.ts";

/** npm forwards a signal that its child has also received from the terminal. Within this time, the two count as one. */
const DUPLICATE_MS = process.env["npm_command"] === undefined ? 0 : 500;

const HELP = `flotilla demo: runs five durable peers under load and faults, and checks all guarantees

Options:
  --seconds <n>      how long the faults last, in seconds (default 15)
  --clients <n>      number of clients, each with one command at a time (default 8)
  --seed <n>         decides which peers and messages the faults hit (default 1); thread timing still varies
  --directory <path> the cluster's directory, which is kept (default: a temporary one, removed at the end)
  --page             shows the cluster in a browser, live, and lets you inject faults by hand
  --slow             the page in slow motion, without load or scripted faults: follow elections and single commands
  --help             this text

Ctrl-C ends the faults, heals the cluster and checks it. A second Ctrl-C ends the demo at once.

Exit codes: 0 all guarantees held, 1 one was violated, 2 wrong usage, 130 interrupted.
`;

/** The subcommand `demo`. @returns the exit code. @throws UsageError */
export async function demo(args: string[]): Promise<number> {
  const options = parseOptions(args, {
    seconds: { type: "string", default: "15" },
    clients: { type: "string", default: "8" },
    seed: { type: "string", default: "1" },
    directory: { type: "string" },
    page: { type: "boolean", default: false },
    slow: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  });
  if (options.help) return printAnswer(HELP);
  const seconds = parseNumber("seconds", options.seconds, 1, 3_600);
  const clients = parseInteger("clients", options.clients, 1, 1_000);
  const seed = parseInteger("seed", options.seed, 0, 2 ** 32 - 1);

  // The first Ctrl-C only ends the faults. Once only the page is running, any signal ends the viewing in the same way,
  // and does not count as an interruption.
  const enough = new AbortController();
  let isViewing = false;
  let duplicateUntil = 0;
  const interrupt = listenForInterrupt((signal) => {
    if (enough.signal.aborted) return performance.now() < duplicateUntil;
    if (signal !== "SIGINT" && !isViewing) return false;
    duplicateUntil = performance.now() + DUPLICATE_MS;
    enough.abort();
    return true;
  });
  const viewing = async () => {
    isViewing = true;
    await once(enough.signal, "abort");
  };

  const isTemporary = options.directory === undefined;
  const directory = options.directory ?? (await mkdtemp(join(tmpdir(), "flotilla-demo-")));
  try {
    const view = stdout.isTTY ? liveView(stdout, stdout.hasColors()) : lineView(stdout);
    const signals = { signal: interrupt.signal, enough: enough.signal };
    const page = (options.page || options.slow) && { viewing, isSlow: options.slow, isTemporary };
    const result = await run({ directory, seconds, seed, clients, view, ...signals, ...page });
    return (await check(result, directory)) || (enough.signal.aborted && !isViewing ? interrupt.exitCode : 0);
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    stderr.write("flotilla demo: ended early, nothing was checked\n");
    return interrupt.exitCode;
  } finally {
    interrupt.release();
    if (isTemporary) await removeTree(directory);
  }
}

async function check({ evidence, figures, seconds, problems }: DemoResult, directory: string): Promise<number> {
  const ids = evidence.peers.map(({ id }) => id);
  const broken = await withLogs(directory, ids, (logs) => judge({ ...evidence, logs }));
  const found = [...problems, ...broken];
  stdout.write(report(evidence, figures, seconds, found));
  return found.length === 0 ? 0 : 1;
}
