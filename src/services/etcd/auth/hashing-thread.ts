import { once } from "node:events";
import { MessageChannel } from "node:worker_threads";
import { type Port, runTask } from "../../../cluster/threads/task.ts";
import { refusal } from "../errors.ts";
import type { HashJob } from "./hashing-task.ts";

/** A handle to a thread that runs `hashing-task.ts`, one job at a time. */
export class HashingThread {
  readonly #port: Port;
  readonly #exit = new AbortController();
  readonly #exited: Promise<void>;

  constructor() {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    this.#exited = runTask("services/etcd/auth/hashing-task", port2, [port2]).then(
      () => this.#exit.abort(refusal("stopped")),
      (error: unknown) => this.#exit.abort(error),
    );
  }

  /** Whether the thread has exited, through {@link close} or an error. */
  get hasExited(): boolean {
    return this.#exit.signal.aborted;
  }

  /** @throws the reason for the thread's exit. */
  async run(job: HashJob): Promise<unknown> {
    const { signal } = this.#exit;
    this.#port.postMessage(job);
    const [reply] = await once(this.#port, "message", { signal }).catch(() => Promise.reject(signal.reason));
    return reply;
  }

  /** Resolves when the thread has finished the job in progress and exited. */
  close(): Promise<void> {
    this.#port.close();
    return this.#exited;
  }
}
