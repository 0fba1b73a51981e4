import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { delimiter, join } from "node:path";
import { isAccessible } from "../../../base/system/is-accessible.ts";
import { clearTimeout, delay, setTimeout } from "../../../timers.ts";

interface ProcessOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Called for each chunk on its standard output. */
  readonly onStdout?: () => void;
}

/** A child process. Disposing of it stops it. */
export interface Program extends AsyncDisposable {
  readonly pid: number;
  /** The tail of its output. */
  output(): string;
  /** Resolves with the exit code, or with null if the process was killed by a signal or failed to start. */
  readonly ended: Promise<number | null>;
  /** Sends a signal, by default SIGTERM, and waits for the process to exit. */
  stop(signal?: NodeJS.Signals): Promise<void>;
  /** Polls until `probe` returns a truthy value, and returns it. @throws Error with the output if it exits first. */
  ready<Value>(probe: () => Value | Promise<Value>, pollMs?: number): Promise<NonNullable<Value>>;
  /**
   * Waits for the process to exit. It is killed when `signal` aborts, or after `timeoutMs`.
   * @returns the tail of its output.
   * @throws the signal's reason, or Error with the output unless the exit code is 0.
   */
  finish(signal: AbortSignal, timeoutMs?: number): Promise<string>;
}

/** How many characters of its output are kept. */
const MAX_OUTPUT = 4_000;
/** How long a process has to exit after SIGTERM before it gets SIGKILL. */
const MAX_STOP_MS = 5_000;

/** Starts a program, which does not outlive this process. */
export function startProcess(command: string, args: readonly string[], options: ProcessOptions = {}): Program {
  const { env, cwd, onStdout = () => {} } = options;
  const child = spawn(command, args, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, ...env }, cwd });
  let output = "";
  const keep = (chunk: Buffer | Error) => {
    output = `${output}${chunk}`.slice(-MAX_OUTPUT);
  };
  child.stdout.on("data", onStdout).on("data", keep);
  child.stderr.on("data", keep);
  const kill = () => child.kill("SIGKILL");
  process.once("exit", kill);
  // A program that fails to start emits "error", and then "close" with a negative code.
  const ended = new Promise<number | null>((resolve) => {
    child.on("error", keep).once("close", (code) => resolve(child.pid === undefined ? null : code));
  }).finally(() => process.off("exit", kill));
  const hasExited = () => child.exitCode !== null || child.signalCode !== null;
  const failure = async () => new Error(`${command} exited with ${(await ended) ?? child.signalCode}: ${output}`);
  const stop = async (signal: NodeJS.Signals = "SIGTERM") => {
    if (hasExited()) return;
    child.kill(signal);
    const timer = setTimeout(kill, MAX_STOP_MS);
    await ended;
    clearTimeout(timer);
  };
  return {
    pid: child.pid ?? 0,
    output: () => output,
    ended,
    stop,
    [Symbol.asyncDispose]: () => stop(),
    async ready(probe, pollMs = 20) {
      for (; !hasExited(); await delay(pollMs)) {
        const value = await probe();
        if (value) return value;
      }
      throw await failure();
    },
    async finish(signal, timeoutMs = 600_000) {
      const abort = () => void stop();
      const timer = setTimeout(() => {
        keep(new Error(`timed out after ${timeoutMs / 1_000} s`));
        abort();
      }, timeoutMs);
      if (signal.aborted) abort();
      signal.addEventListener("abort", abort);
      const code = await ended;
      clearTimeout(timer);
      signal.removeEventListener("abort", abort);
      signal.throwIfAborted();
      if (code !== 0) throw await failure();
      return output;
    },
  };
}

/** Finds a program in the PATH; undefined if it is not found. */
export function findProgram(name: string): string | undefined {
  return (process.env["PATH"] ?? "")
    .split(delimiter)
    .map((folder) => join(folder, name))
    .find((path) => isAccessible(path, constants.X_OK));
}

export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}
