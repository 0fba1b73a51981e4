import { once } from "node:events";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../../base/system/busy-files.ts";
import { integer, number } from "../../tools/text/parsers.ts";
import { declareCommand, runDeclared } from "../declaration.ts";
import { listenForInterrupt } from "../interrupt.ts";
import { stderr, stdout } from "../output.ts";
import { asPath } from "../values.ts";
import { withLogs } from "./logs.ts";
import { report } from "./report.ts";
import { type DemoResult, run } from "./run.ts";
import { judge } from "./verdict.ts";
import { lineView, liveView } from "./view.ts";

/** npm forwards a signal that its child has also received from the terminal. Within this time, the two count as one. */
const DUPLICATE_MS = process.env["npm_command"] === undefined ? 0 : 500;

const SUMMARY = "Runs five durable peers under load and faults, and checks all guarantees.";
const DETAILS = `Ctrl-C ends the faults, heals the cluster and checks it. A second Ctrl-C ends the demo at once.

Exit codes: 0 all guarantees held, 1 one was violated, 2 wrong usage, 130 interrupted.`;

interface Values {
  readonly seconds: number;
  readonly clients: number;
  readonly seed: number;
  readonly directory?: string;
  readonly page?: true;
  readonly slow?: true;
}

/** The subcommand `demo`. @returns the exit code. @throws UsageError */
export function demo(args: string[]): Promise<number> {
  const command = declareCommand("flotilla demo", SUMMARY, DETAILS)
    .option("--seconds <n>", "how many seconds the faults last", number(1, 3_600), 15)
    .option("--clients <n>", "number of clients, each with one command at a time", integer(1, 1_000), 8)
    .option("--seed <n>", "decides which peers and messages the faults hit; timing varies", integer(0, 2 ** 32 - 1), 1)
    .option("--directory <path>", "the cluster's directory, which is kept (default: a temporary one)", asPath)
    .option("--page", "shows the cluster in a browser, live, and lets you inject faults by hand")
    .option("--slow", "the page in slow motion, without load or scripted faults: follow elections and single commands");
  return runDeclared(command, args, runDemo);
}

async function runDemo({ seconds, clients, seed, ...options }: Values): Promise<number> {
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
    const page = (options.page || options.slow) && { viewing, isSlow: options.slow === true, isTemporary };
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
