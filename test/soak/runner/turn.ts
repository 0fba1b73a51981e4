import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatElapsed } from "./duration.ts";
import type { Search } from "./searches.ts";

/** One run of a search, with one seed. */
export interface Turn {
  readonly search: Search;
  /** The command that repeats it, for a POSIX shell. */
  readonly command: string;
  readonly ms: number;
  /** A turn is unfinished if the soak has ended first. */
  readonly verdict: "passed" | "failed" | "unfinished";
  /** Why it has failed, and the folder with its output and its temporary files. */
  readonly failure?: { readonly reason: string; readonly folder: string };
}

export interface TurnOptions {
  /** The repository's folder. */
  readonly root: string;
  /** A turn that takes this long has hung, and fails. */
  readonly stuckMs: number;
  /** Ends the turn at once. */
  readonly signal: AbortSignal;
}

const OUTPUT = "output.log";
/** Vitest's report. */
const REPORT = "report.json";
/** The list that test/built/repeat.ts writes. */
const FAILURES = "failures.log";
const QUOTED_LINES = 20;

/** Plays a turn in processes of its own, none of which outlives it. Only a failed turn leaves files behind. */
export async function playTurn(search: Search, seed: number, options: TurnOptions): Promise<Turn> {
  const began = performance.now();
  const folder = mkdtempSync(join(tmpdir(), "soak-"));
  const { command, args, env } = invocationOf(search, seed, folder);
  const output = openSync(join(folder, OUTPUT), "w");
  const child = spawn(process.execPath, args, {
    cwd: options.root,
    env: { ...process.env, ...env, NO_COLOR: "1", TMPDIR: folder, TEMP: folder },
    stdio: ["ignore", output, output],
    detached: process.platform !== "win32",
  });
  closeSync(output);
  const ending = await supervise(child, options);
  const turn = { search, command, ms: performance.now() - began };
  const reason = whyFailed(search, ending, folder, turn.ms);
  if (reason !== undefined) return { ...turn, verdict: "failed", failure: { reason, folder } };
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  return { ...turn, verdict: ending === "aborted" ? "unfinished" : "passed" };
}

function invocationOf(search: Search, seed: number, folder: string) {
  if (search.kind === "script") {
    const args = [search.file, ...search.args(seed).split(" ")];
    return { command: `node ${args.join(" ")}`, args, env: {} };
  }
  const reporters = ["--reporter=verbose", "--reporter=json", `--outputFile.json=${join(folder, REPORT)}`];
  return {
    command: `FLOTILLA_TEST_SEED=${seed} npx vitest run ${search.file}`,
    args: ["node_modules/vitest/vitest.mjs", "run", search.file, "--maxWorkers=1", "--bail=1", ...reporters],
    env: { FLOTILLA_TEST_SEED: `${seed}`, FLOTILLA_TEST_FAILURES: join(folder, FAILURES) },
  };
}

/** An exit code, a signal from elsewhere, or the reason for which the soak has killed the process. */
type Ending = number | NodeJS.Signals | "stuck" | "aborted";

async function supervise(child: ChildProcess, { stuckMs, signal }: TurnOptions): Promise<Ending> {
  let killedAs: Ending | undefined;
  const kill = (ending: Ending) => {
    killedAs ??= ending;
    killTree(child);
  };
  const abort = () => kill("aborted");
  const timer = setTimeout(kill, stuckMs, "stuck");
  signal.addEventListener("abort", abort);
  try {
    const [code, signalName] = await once(child, "exit");
    return killedAs ?? signalName ?? code;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", abort);
    killTree(child);
  }
}

/** Kills a process and its descendants. Windows has no process groups, and finds them only while the process runs. */
function killTree({ pid, exitCode }: ChildProcess): void {
  if (pid === undefined) return;
  try {
    if (process.platform !== "win32") process.kill(-pid, "SIGKILL");
    else if (exitCode === null) spawnSync("taskkill", ["/pid", `${pid}`, "/t", "/f"]);
  } catch {
    // All of them have ended.
  }
}

function whyFailed(search: Search, ending: Ending, folder: string, ms: number): string | undefined {
  const read = (name: string) => (existsSync(join(folder, name)) ? readFileSync(join(folder, name), "utf8") : "");
  const output = read(OUTPUT).trim();
  // The list begins with a heading and a command.
  const listed = read(FAILURES).trim().split("\n").slice(2, QUOTED_LINES);
  const quote = (listed.length > 0 ? listed : output.split("\n").slice(-QUOTED_LINES)).join("\n");
  if (ending === "stuck") return `It was still running after ${formatElapsed(ms)}.\n${quote}`;
  if (ending === "aborted") return /^ +× /m.test(output) ? `A test failed before the soak ended.\n${quote}` : undefined;
  if (ending !== 0) return `It ended with ${typeof ending === "number" ? "exit code " : ""}${ending}.\n${quote}`;
  // A script prints its figures at the end.
  const hasRun = search.kind === "script" ? output !== "" : JSON.parse(read(REPORT) || "{}").numPassedTests > 0;
  return hasRun ? undefined : "It ran no case. If it needs a program that you lack, leave it out with --skip.";
}
