import { type ChildProcess, execFile, spawn } from "node:child_process";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { command } from "../built/command.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const MAIN = join(ROOT, "src/cli/main.ts");
/** A generous limit, since the machine may be busy and these tests do not measure time. */
const LONG_MS = 120_000;

let temporary: string;
beforeEach(async () => {
  temporary = await mkdtemp(join(tmpdir(), "flotilla-cli-test-"));
});
afterEach(async () => {
  await rm(temporary, { recursive: true, force: true });
});

/** Runs a command with its own temporary folder, so that a test can see what is left there. */
function options() {
  return { cwd: ROOT, env: { ...process.env, TMPDIR: temporary, TMP: temporary, TEMP: temporary } };
}

async function leftovers(): Promise<string[]> {
  return (await readdir(temporary)).filter((name) => name.startsWith("flotilla"));
}

interface Ended {
  readonly code: number | string | null;
  readonly out: string;
  readonly err: string;
}

function flotilla(...args: string[]): Promise<Ended> {
  return new Promise((resolve) => {
    execFile(process.execPath, [command(), ...args], options(), (error, out, err) => {
      resolve({ code: error === null ? 0 : (error.code ?? error.signal ?? null), out, err });
    });
  });
}

describe("flotilla", { timeout: LONG_MS }, () => {
  test("--help names every command under its use", async () => {
    const { code, out, err } = await flotilla("--help");
    expect({ code, err }).toEqual({ code: 0, err: "" });
    const sections = out.split("\n\n").map((section) => section.match(/^.+:$|(?<=^ {2})\w+/gm)?.join(" "));
    expect(sections.filter(Boolean)).toEqual([
      "Options:",
      "Embed it in an app: objects inspect backup restore rebuild",
      "Test a cluster: demo simulate check",
      "Run the benchmarks: bench",
      "Write your own Raft: lab",
      "Use it with etcd: etcd move",
    ]);
  });

  test("--version prints the package's version", async () => {
    const { version } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
    expect(await flotilla("--version")).toEqual({ code: 0, out: `${version}\n`, err: "" });
  });

  test.each([
    ["--version", false],
    ["--help", true],
  ])("%s loads commander: %s", async (flag, isLoaded) => {
    const env = { ...process.env, NODE_V8_COVERAGE: temporary };
    await promisify(execFile)(process.execPath, [command(), flag], { env });
    const [coverage = ""] = await readdir(temporary);
    expect((await readFile(join(temporary, coverage), "utf8")).includes("/node_modules/commander/")).toBe(isLoaded);
  });

  test("reports what is wrong with its arguments, and exits with code 2", async () => {
    const err = "flotilla: unknown command 'dmeo'\n(Did you mean demo?)\nTry: flotilla --help\n";
    expect(await flotilla("dmeo")).toEqual({ code: 2, out: "", err });
  });

  test("reports why it failed, and exits with code 1", async () => {
    const { code, err } = await flotilla("demo", "--directory", MAIN);
    expect(code).toBe(1);
    expect(err).toMatch(/^flotilla: .*main\.ts/);
  });

  const NOT_CHECKED = "flotilla demo: ended early, nothing was checked\n";

  /** Two signals that are sent in a row may arrive as one, so SIGUSR2 stands for two Ctrl-Cs. */
  const TWICE = 'data:text/javascript,process.on("SIGUSR2",()=>[1,2].map(()=>process.emit("SIGINT")))';

  /** Starts a demo that would run for an hour, and sends it a signal once it has printed the cue. */
  async function interrupted(cue: string, signal: NodeJS.Signals, args: string[] = [], npm_command?: string) {
    const env = { ...options().env, npm_command };
    const words = ["--import", TWICE, command(), "demo", "--seconds", "3600", ...args];
    const child = spawn(process.execPath, words, { ...options(), env });
    const ended = new Promise((resolve) => child.once("close", resolve));
    const err = text(child.stderr);
    let out = "";
    child.stdout.on("data", (chunk: Buffer) => {
      out += chunk.toString();
    });
    await lineWith(child, cue);
    child.kill(signal);
    const code = await ended;
    expect(await leftovers()).toEqual([]);
    return { code, err: await err, isChecked: out.endsWith("PASSED\n") };
  }

  test.each([
    ["during its script", "--- calm", [], 130],
    ["while it starts", "5 peers", [], 130],
    ["before its page is opened", "the faults begin when", ["--page"], 130],
    ["when only its page runs", "now break it yourself", ["--slow"], 0],
  ])("demo checks the cluster after a Ctrl-C %s", async (_, cue, args, code) => {
    expect(await interrupted(cue, "SIGINT", args)).toEqual({ code, err: "", isChecked: true });
  });

  test.each([
    ["a second Ctrl-C", "SIGUSR2", 130],
    ["SIGTERM", "SIGTERM", 143],
  ] as const)("demo checks nothing after %s", async (_, signal, code) => {
    expect(await interrupted("--- calm", signal)).toEqual({ code, err: NOT_CHECKED, isChecked: false });
  });

  test("demo counts a Ctrl-C once, although npm forwards it", async () => {
    expect(await interrupted("--- calm", "SIGUSR2", [], "exec")).toEqual({ code: 130, err: "", isChecked: true });
  });

  test("demo ends cleanly when the reader of its output has gone", async () => {
    const child = spawn(process.execPath, [command(), "demo"], options());
    const ended = new Promise((resolve) => child.once("exit", resolve));
    const err = text(child.stderr);
    await lineWith(child, "--- calm");
    child.stdout.destroy();
    expect(await ended).toBe(1);
    expect(await err).toBe(NOT_CHECKED);
    expect(await leftovers()).toEqual([]);
  });
});

/** Waits until the child has printed `wanted`. */
function lineWith(child: ChildProcess, wanted: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let seen = "";
    child.stdout?.on("data", (chunk: Buffer) => {
      seen += chunk.toString();
      if (seen.includes(wanted)) resolve();
    });
    child.once("exit", (code) => reject(new Error(`it ended with ${code} before it said "${wanted}": ${seen}`)));
  });
}
