import { type ChildProcess, spawn } from "node:child_process";
import { performance } from "node:perf_hooks";
import { HERE, pidWithin, type Surroundings } from "../../fixtures/surroundings.ts";
import { suspend } from "../../fixtures/suspend.ts";
import type { History } from "../load.ts";
import { appFile } from "./program.ts";
import { Told } from "./told.ts";
import type { AppOptions } from "./under-load.ts";

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The time from its announcement that it will exit, in ms. */
  readonly tookMs: number;
  readonly stderr: string;
}

/** A process that runs `under-load.ts`. */
export interface App {
  readonly process: ChildProcess;
  /** Sends a signal to the app itself, not to the program that it may run in. */
  signal(signal: NodeJS.Signals): void;
  /** Stops the app until SIGCONT. Resolves when none of its threads runs. */
  suspend(): Promise<void>;
  /** Resolves when its first command is acknowledged. */
  readonly busy: Promise<void>;
  readonly exited: Promise<Exit>;
  /** The outcomes of its commands so far. The command that was under way may have been applied too. */
  histories(): History[];
}

/** How long an app may run before it is killed. */
const MAX_APP_MS = 60_000;

/** Starts an app. @param environment variables to add to those of this process. */
export function startApp(
  options: AppOptions,
  surroundings: Surroundings = HERE,
  environment: Readonly<Record<string, string>> = {},
): App {
  const [file = "", ...args] = [...surroundings, process.execPath, appFile("under-load"), JSON.stringify(options)];
  const child = spawn(file, args, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, ...environment } });
  const pid = () => pidWithin(surroundings, child.pid ?? 0);
  const signal = (name: NodeJS.Signals) => void process.kill(pid(), name);
  const hung = setTimeout(() => signal("SIGKILL"), MAX_APP_MS);
  const told = new Told();
  let exitingAt = Number.NaN;
  let stderr = "";
  let isBusy = () => {};
  const busy = new Promise<void>((resolve) => {
    isBusy = resolve;
  });
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    told.add(text);
    if (told.isExiting && Number.isNaN(exitingAt)) exitingAt = performance.now();
    if (told.hasAcknowledged) isBusy();
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  let exitedAt = Number.NaN;
  child.on("exit", () => {
    exitedAt = performance.now();
  });
  const exited = new Promise<Exit>((resolve) => {
    // Not "exit", after which the pipe may still have output.
    child.on("close", (code, signal) => {
      clearTimeout(hung);
      resolve({ code, signal, tookMs: exitedAt - exitingAt, stderr });
    });
  });
  return {
    process: child,
    signal,
    suspend: () => suspend(pid()),
    busy: Promise.race([
      busy,
      exited.then(({ stderr }) => Promise.reject(new Error(`the app ended early: ${stderr}`))),
    ]),
    exited,
    histories: () => told.histories(),
  };
}
