import { EventEmitter } from "node:events";
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  type Worker,
  type WorkerOptions,
} from "node:worker_threads";
import { enclose, onlyOwn } from "../../base/system/own-messages.ts";
import { withTimeout } from "../../base/time/with-timeout.ts";
import type { RunReport, RunRequest } from "./serve-runs.ts";

// The parent's side of the option `reuseThreads`; see serve-runs.ts.
//
// An idle thread fits a run with the same module, Node.js flags, memory limits and `TZ`, and gets the current `process.env`
// and working directory. A change to the module's own file is noticed, but not one to a file that it imports. File
// descriptors, listeners on `process`, the values of `getEnvironmentData`, and unreferenced workers, channels and
// immediates stay with the thread. The extra threads of `directories` and `attach` are not reused.

/** How long a thread may take to answer the end of its run. */
const RELEASE_TIMEOUT_MS = 5_000;

/** A run as its parent sees it: a `Worker`, or a stand-in that emits `message`, `error` and `exit` as that would. */
export interface ThreadLease
  extends Pick<EventEmitter, "on" | "once">,
    Pick<Worker, "threadId" | "postMessage" | "unref"> {
  /** Terminates the thread. Resolves after `exit`. */
  terminate(): Promise<unknown>;
  /** Ends a run that has stopped in order. Its thread becomes idle if nothing of the run is left, and is terminated otherwise. */
  release?(): Promise<unknown>;
}

/** The idle threads that this thread has started, the most recently used last. */
const idle: PooledThread[] = [];

/**
 * Begins a run in an idle thread, or else in a new one.
 * @param key all that a thread keeps from run to run. Only a thread with the same key is reused.
 */
export function runInPool(key: string, spawn: () => Worker, options: WorkerOptions): ThreadLease {
  const thread = idle.findLast((candidate) => candidate.key === key) ?? new PooledThread(key, spawn());
  return thread.begin(options);
}

class PooledThread {
  readonly key: string;
  readonly worker: Worker;
  #run: PooledRun | undefined;

  constructor(key: string, worker: Worker) {
    this.key = key;
    this.worker = worker;
    worker.on("message", (report: RunReport) => this.#onReport(report));
    worker.on("error", (error) => this.#run?.emit("error", error));
    worker.on("exit", (code) => {
      this.#leavePool();
      this.#run?.end(code);
    });
  }

  begin({ workerData: data, transferList = [], env = process.env }: WorkerOptions): ThreadLease {
    const { port1, port2: port } = new MessageChannel();
    this.#leavePool();
    try {
      const request: RunRequest = { data, port, env: { ...(env as NodeJS.ProcessEnv) } };
      this.worker.postMessage(request, [port, ...transferList]);
    } catch (error) {
      void this.worker.terminate();
      throw error;
    }
    this.worker.ref();
    this.#run = new PooledRun(this.worker, port1);
    return this.#run;
  }

  #onReport(report: RunReport): void {
    const run = this.#run;
    if (report === "clean" && run?.isTerminating === false) {
      this.#run = undefined;
      this.worker.unref();
      idle.push(this);
      run.end(0);
    } else if (report === "unclean" || (report === "expired" && run === undefined)) {
      this.#leavePool();
      void this.worker.terminate();
    }
  }

  #leavePool(): void {
    if (idle.includes(this)) idle.splice(idle.indexOf(this), 1);
  }
}

/** Once it has ended, it no longer affects its thread, which may be serving another run. */
class PooledRun extends EventEmitter implements ThreadLease {
  readonly threadId: number;
  readonly postMessage: ThreadLease["postMessage"];
  isTerminating = false;
  readonly #ended = Promise.withResolvers<void>();
  readonly #receive = onlyOwn((message) => this.emit("message", message));
  #worker: Worker | undefined;
  #port: MessagePort | undefined;

  constructor(worker: Worker, port: MessagePort) {
    super();
    this.#worker = worker;
    this.#port = port;
    this.threadId = worker.threadId;
    this.postMessage = (message, transfer) => port.postMessage(enclose(message), transfer as ArrayBuffer[]);
    // It is the worker that keeps the parent alive.
    port.on("message", this.#receive).unref();
  }

  unref(): void {
    this.#worker?.unref();
  }

  async terminate(): Promise<void> {
    this.isTerminating = true;
    await this.#worker?.terminate();
    await this.#ended.promise;
  }

  async release(): Promise<void> {
    this.#closePort();
    await withTimeout(this.#ended.promise, RELEASE_TIMEOUT_MS);
    await this.terminate();
  }

  /** Emits the remaining messages, and then `exit`. */
  end(code: number): void {
    this.#worker = undefined;
    this.#closePort();
    this.emit("exit", code);
    this.#ended.resolve();
  }

  #closePort(): void {
    const port = this.#port;
    if (port === undefined) return;
    this.#port = undefined;
    for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port)) {
      this.#receive(next.message);
    }
    port.close();
  }
}
