import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import type * as flotilla from "../../src/index.ts";
import type { EtcdOptions } from "../../src/services/hosts/options.ts";
import type { HostAnswer, HostCall, HostNews } from "./apps/host-app.ts";
import { sleep } from "./load.ts";

const PROGRAM = fileURLToPath(new URL("./apps/host-app.ts", import.meta.url));

export interface HostProcessOptions {
  readonly dist: boolean;
  readonly etcd: EtcdOptions;
  /** The class of the errors that calls reject with. */
  readonly RaftError: typeof flotilla.RaftError;
  readonly onNews: (name: string, news: HostNews) => void;
  /** A process has ended with an error, as it does when `Host.start` rejects. */
  readonly onFailed: (error: Error) => void;
}

/** A process with a host, started again and again. */
export class HostProcess {
  readonly #name: string;
  readonly #options: HostProcessOptions;
  readonly #waiting = new Map<number, (answer: HostAnswer | undefined) => void>();
  #child: ChildProcess | undefined;
  #up: Promise<unknown> = Promise.resolve();
  #exited: Promise<unknown> = Promise.resolve();
  #nextId = 1;

  constructor(name: string, options: HostProcessOptions) {
    this.#name = name;
    this.#options = options;
  }

  /** Resolves when the present process is up, or has ended. */
  get up(): Promise<unknown> {
    return this.#up;
  }

  /** Starts a process. The last one must have ended. */
  start(): void {
    const { dist, etcd, onNews, onFailed } = this.#options;
    const args = [this.#name, dist ? "dist" : "src", JSON.stringify(etcd)];
    const child = fork(PROGRAM, args, { execArgv: [], serialization: "advanced" });
    this.#child = child;
    this.#exited = new Promise<void>((resolve) => {
      child.once("exit", (code, signal) => {
        for (const id of [...this.#waiting.keys()]) this.#settle(id, undefined);
        const wasKilled = child.killed && signal === "SIGKILL";
        if (code !== 0 && !wasKilled) onFailed(new Error(`the process of ${this.#name} ended with ${signal ?? code}`));
        resolve();
      });
    });
    this.#up = new Promise((resolve) => {
      void this.#exited.then(resolve);
      child.on("message", (message: "up" | HostAnswer | HostNews) => {
        if (message === "up") resolve(undefined);
        else if ("news" in message) onNews(this.#name, message);
        else this.#settle(message.id, message);
      });
    });
  }

  async call(call: Omit<HostCall, "id">): Promise<unknown> {
    const { RaftError } = this.#options;
    const id = this.#nextId++;
    const answer = await new Promise<HostAnswer | undefined>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#child?.send({ id, ...call }, (error) => error && this.#settle(id, undefined));
    });
    if (answer === undefined)
      throw new RaftError("ERR_UNKNOWN_OUTCOME", "the process has ended", { outcome: "unknown" });
    if ("output" in answer) return answer.output;
    const { code, outcome, message } = answer.error;
    throw new RaftError(code === "ERR_STOPPED" ? "ERR_PEER_DOWN" : code, message, { outcome });
  }

  /** Ends the process, if there is one. */
  async end(how: "kill" | "stop"): Promise<void> {
    if (how === "kill") this.#child?.kill("SIGKILL");
    else this.#child?.send("stop", () => {});
    await this.#exited;
  }

  /** Lets the process stand still, once it is up: a start has a time limit. */
  async pause(ms: number): Promise<void> {
    await this.#up;
    // The signal is enough, since no check depends on when the pause begins. The process may have ended.
    this.#child?.kill("SIGSTOP");
    await sleep(ms);
    this.#child?.kill("SIGCONT");
  }

  #settle(id: number, answer: HostAnswer | undefined): void {
    this.#waiting.get(id)?.(answer);
    this.#waiting.delete(id);
  }
}
