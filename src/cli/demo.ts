import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../base/busy-files.ts";
import { withLogs } from "./demo/logs.ts";
import { report } from "./demo/report.ts";
import { type DemoResult, run } from "./demo/run.ts";
import { judge } from "./demo/verdict.ts";
import { lineView, liveView, type View } from "./demo/view.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { stderr, stdout } from "./output.ts";
import { parseInteger, parseNumber, parseOptions, printAnswer } from "./usage.ts";

const HELP = `flotilla demo: runs five durable peers under load and faults, and checks all guarantees

Options:
  --seconds <n>      how long the faults last, in seconds (default 15)
  --clients <n>      number of clients, each with one command at a time (default 8)
  --seed <n>         decides which peers and messages the faults hit (default 1); thread timing still varies
  --directory <path> the cluster's directory, which is kept (default: a temporary one, removed at the end)
  --page             shows the cluster in a browser, live, and lets you inject faults by hand
  --slow             the page in slow motion, without load or scripted faults: follow elections and single commands
  --help             this text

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

  const early = new AbortController();
  const listen = () => {
    const listening = listenForInterrupt();
    listening.signal.addEventListener("abort", () => early.abort(), { once: true });
    return listening;
  };
  let interrupt = listen();
  /** Resolves on the next interrupt, which ends only the interactive phase, not the demo. */
  const viewing = async () => {
    interrupt.release();
    const enough = listenForInterrupt();
    await new Promise((resolve) => enough.signal.addEventListener("abort", resolve, { once: true }));
    enough.release();
    interrupt = listen();
  };

  const directory = options.directory ?? (await mkdtemp(join(tmpdir(), "flotilla-demo-")));
  try {
    const view = outputView();
    const { signal } = early;
    const result = await run({
      directory,
      seconds,
      seed,
      clients,
      view,
      signal,
      isSlow: options.slow,
      isTemporary: options.directory === undefined,
      viewing: options.page || options.slow ? viewing : undefined,
    });
    return await check(result, directory);
  } catch (error) {
    if (!early.signal.aborted) throw error;
    stderr.write("flotilla demo: ended early, nothing was checked\n");
    return interrupt.exitCode;
  } finally {
    interrupt.release();
    if (options.directory === undefined) await removeTree(directory);
  }
}

function outputView(): View {
  return stdout.isTTY ? liveView(stdout, stdout.hasColors()) : lineView(stdout);
}

async function check({ evidence, figures, seconds, problems }: DemoResult, directory: string): Promise<number> {
  const ids = evidence.peers.map(({ id }) => id);
  const broken = await withLogs(directory, ids, (logs) => judge({ ...evidence, logs }));
  const found = [...problems, ...broken];
  stdout.write(report(evidence, figures, seconds, found));
  return found.length === 0 ? 0 : 1;
}
