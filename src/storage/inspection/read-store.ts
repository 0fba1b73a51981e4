import { type ErrorData, fromErrorData } from "../../base/errors/error-data.ts";
import { HungDisk } from "./hung-disk.ts";
import { checkNotAborted, ReaderFailure, ReadingChild } from "./reading-child.ts";
import type { ReadingOptions, ReadingTask } from "./reading-task.ts";
import type { StoreReport } from "./store-report.ts";

/**
 * Reads a store in a child process, since a damaged page can crash its reader. The store may be in use, unless the task
 * includes a write.
 * @returns the findings. If the store crashed the process, these are the findings up to then, plus a problem that
 * reports the crash.
 * @throws RaftError `ERR_STORAGE_FAILED` if the store could not be read for another reason: the process could not be
 * started, it was killed, or the files cannot be opened; `ERR_STORAGE_FULL` if the task includes a write and the disk
 * is full; either of them if the backup cannot be written; `ERR_ABORTED` if the signal is aborted. The process
 * has exited, unless the error is a `HungDisk`.
 */
export async function readStore(task: ReadingTask, options: ReadingOptions = {}): Promise<StoreReport> {
  checkNotAborted(task, options.signal);
  const child = new ReadingChild(task, options.output);
  try {
    return await child.read(task, options);
  } finally {
    await child.end();
  }
}

/** A task whose only result is the report, so that it can be repeated. */
type Check = Pick<ReadingTask, "path" | "depth" | "write" | "isNew" | "hung" | "call">;
type CheckOptions = Pick<ReadingOptions, "signal" | "onBegun" | "onProgress" | "onAnswer">;

/**
 * Reads stores one after another in the same child process, since starting one costs more than reading a small store.
 * A damaged store may corrupt the memory of its reader, so a process is used again only if it has found nothing.
 */
export class StoreReader {
  /** The process that waits for the next store. */
  #idle: ReadingChild | undefined;
  /** The directories and stores that `call` has given up on. Each costs the wait only once. */
  readonly hung: Set<string>;
  readonly #signal: AbortSignal | undefined;

  /** @param signal aborts `call`. */
  constructor(signal?: AbortSignal, hung = new Set<string>()) {
    this.#signal = signal;
    this.hung = hung;
  }

  /**
   * Calls a function that reads directories in the process, since any of them may hang. If one does, the function is
   * called again, and `reach` tells it to leave that one out. Arguments and result are cloned.
   * @param module the module that exports it, as for `ownModule`.
   * @param named the function under its name, as in `{ findCluster }`.
   * @throws the function's error, without its subclass; RaftError as `read` does.
   */
  async call<Args extends unknown[], Result>(
    module: string,
    named: Record<string, (...args: Args) => Result>,
    ...args: Args
  ): Promise<Awaited<Result>> {
    const { hung } = this;
    const hungBefore = hung.size;
    const call = { module, name: Object.keys(named).join(), args };
    const answers: { value: Awaited<Result>; error?: ErrorData }[] = [];
    const options = { signal: this.#signal, onAnswer: (answer: unknown) => answers.push(answer as never) };
    const report = await this.read({ path: String(args[0]), depth: "ends", hung, call }, options).catch((error) => {
      if (!(error instanceof HungDisk) || hung.size === hungBefore) throw error;
    });
    if (report === undefined) return this.call(module, named, ...args);
    const [answer] = answers;
    if (answer === undefined) throw new ReaderFailure("ERR_STORAGE_FAILED", `${args[0]}: ${report.problems[0]}`);
    if (answer.error !== undefined) throw fromErrorData(answer.error).cause;
    return answer.value;
  }

  /**
   * Like {@link readStore}, but the process may remain until `close`. Call it when the previous call has settled or
   * was aborted.
   */
  async read(task: Check, options: CheckOptions = {}): Promise<StoreReport> {
    checkNotAborted(task, options.signal);
    const used = this.#idle;
    this.#idle = undefined;
    const child = used ?? new ReadingChild(task);
    const reading = child.read(task, options);
    const report = await reading.catch(() => undefined);
    if (report?.problems.length === 0 && report.remarks.length === 0) {
      this.#idle = child;
      return report;
    }
    // An earlier store may have caused a crash, through damage that went unnoticed. Only a new process can tell.
    const isInDoubt = used?.hasExited;
    await child.end();
    return isInDoubt ? this.read(task, options) : reading;
  }

  /** Ends the process that waits, and resolves once it has exited. */
  async close(): Promise<void> {
    const child = this.#idle;
    this.#idle = undefined;
    await child?.end();
  }
}
