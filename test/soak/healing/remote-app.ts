import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { until } from "../load.ts";
import type { AppOptions, Message, Methods, Request } from "./app.ts";

/** Runs `app.ts` in one process after another, and calls its methods. */
export class RemoteApp {
  /** Set when a process has ended without being asked to. */
  failure: Error | undefined;
  /** Whether the process runs the peers. */
  isOwner = false;
  readonly #options: AppOptions;
  readonly #log: number;
  readonly #onEvent: (name: string) => void;
  readonly #calls = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  #child: ChildProcess | undefined;
  #isUp = false;
  #lastId = 0;

  /** @param log the descriptor of the file for the app's output. */
  constructor(options: AppOptions, log: number, onEvent: (name: string) => void) {
    this.#options = options;
    this.#log = log;
    this.#onEvent = onEvent;
  }

  start(): void {
    const child = fork(new URL("app.ts", import.meta.url), [JSON.stringify(this.#options)], {
      stdio: ["ignore", this.#log, this.#log, "ipc"],
      serialization: "advanced",
    });
    this.#child = child;
    child.on("message", (message: Message) => this.#receive(child, message));
    child.on("close", (code, signal) => {
      if (child !== this.#child) return;
      this.failure = new Error(`the app has ended by itself, with ${signal ?? code}`);
      this.#abandon();
    });
  }

  /** Sends SIGKILL, and waits for the end of the process. */
  async kill(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    child.kill("SIGKILL");
    this.#abandon();
    await once(child, "exit");
  }

  /** Stops the cluster. @throws Error if something keeps the process from ending. */
  async stop(): Promise<void> {
    this.isOwner = false;
    await this.call("stop");
    const child = this.#child;
    this.#abandon();
    child?.disconnect();
    await until("the app has ended", () => child?.exitCode === 0).finally(() => child?.kill("SIGKILL"));
  }

  /** Waits until the app runs, and calls it. @throws RaftError `ERR_UNKNOWN_OUTCOME` if it is killed meanwhile. */
  async call<Name extends keyof Methods>(
    method: Name,
    ...args: Parameters<Methods[Name]>
  ): Promise<Awaited<ReturnType<Methods[Name]>>> {
    do await until("the app has started", () => this.#isUp || this.failure !== undefined);
    while (!this.#isUp && this.failure === undefined);
    if (this.failure !== undefined) throw this.failure;
    const id = ++this.#lastId;
    // If sending fails, the process has ended, which settles the call.
    this.#child?.send({ id, method, args } satisfies Request, () => {});
    const result = await new Promise((resolve, reject) => this.#calls.set(id, { resolve, reject }));
    return result as Awaited<ReturnType<Methods[Name]>>;
  }

  #receive(from: ChildProcess, message: Message): void {
    if (from !== this.#child) return;
    if (message.kind === "started") this.#isUp = true;
    else if (message.kind === "owner") this.isOwner = true;
    else if (message.kind === "event") this.#onEvent(message.name);
    else {
      const call = this.#calls.get(message.id);
      this.#calls.delete(message.id);
      if (message.kind === "result") call?.resolve(message.result);
      else call?.reject(new RaftError(message.code, message.message, { outcome: message.outcome }));
    }
  }

  #abandon(): void {
    this.#child = undefined;
    this.#isUp = false;
    this.isOwner = false;
    const error = new RaftError("ERR_UNKNOWN_OUTCOME", "the app has ended", { outcome: "unknown" });
    for (const { reject } of this.#calls.values()) reject(error);
    this.#calls.clear();
  }
}
