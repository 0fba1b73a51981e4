import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { RaftError } from "../../base/errors/errors.ts";
import { printed } from "../../base/errors/thrown.ts";
import { removeTree } from "../../base/system/busy-files.ts";
import { obstacleToFork } from "../../base/system/fork-obstacle.ts";
import { enclose, onlyOwn } from "../../base/system/own-messages.ts";
import { wasTerminated } from "../../base/system/platform.ts";
import { checkHome, ownModule } from "../../home.ts";
import { clearInterval, performance, setInterval } from "../../timers.ts";
import { tellsOfShortage } from "../files/shortage.ts";
import { HUNG_SECONDS, HungDisk } from "./hung-disk.ts";
import type { ReadingEvent, ReadingOptions, ReadingRequest, ReadingTask } from "./reading-task.ts";
import { EMPTY_REPORT, type StoreReport } from "./store-report.ts";

/**
 * The process that reads stores did not begin, or broke the protocol. That says nothing about the store, and would
 * happen with any other, so no caller may skip or repair a store because of it.
 */
export class ReaderFailure extends RaftError {}

/** A store can only be read in a copy, and the temporary folder has failed. Other stores may need no copy. */
export class CopyFailure extends ReaderFailure {}

/** The error handler of a caller that can do without a store. @throws the error if it is a {@link ReaderFailure}. */
export function skipStore(error: unknown): undefined {
  if (error instanceof ReaderFailure) throw error;
}

/** The parent's side of a process that runs reading-process.ts. It takes one task at a time. */
export class ReadingChild {
  readonly #child: ChildProcess;
  /** Resolves when the process has exited and all its events have arrived, or with the reason it did not start. */
  readonly #closed: Promise<Error | undefined>;
  readonly #forkedAt = performance.now();
  #startMs: number | undefined;
  #hasExited = false;
  #isAbandoned = false;
  #stderr = "";

  /**
   * @param task the first task, for the error's message.
   * @throws ReaderFailure `ERR_STORAGE_FAILED` if the process cannot be started; or as `obstacleToFork` says.
   */
  constructor(task: ReadingTask, output?: ReadingOptions["output"]) {
    const child = start(task, output);
    this.#child = child;
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_LENGTH);
    });
    this.#closed = new Promise((resolve) => {
      // Emitted instead of "close" if the process could not be started.
      child.on("error", (cause) => child.pid === undefined && resolve(cause));
      child.on("close", () => {
        this.#hasExited = true;
        resolve(undefined);
      });
    });
  }

  get hasExited(): boolean {
    return this.#hasExited;
  }

  /** Runs a task, with the result and the errors of `readStore`. Afterwards the process has closed the store. */
  async read(task: ReadingTask, options: ReadingOptions): Promise<StoreReport> {
    const { signal } = options;
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<
      (ReadingEvent & { kind: "done" | "failed" }) | RaftError
    >();
    let hasBegun = false;
    let report = EMPTY_REPORT;
    let reached = task.path;
    let silentSeconds = 0;
    let copy: string | undefined;
    const onEvent = onlyOwn((event: ReadingEvent) => {
      if (!isEvent(event)) return onEnd(readerFailed(task, `sent an invalid message: ${printed(event, 200)}`));
      silentSeconds = 0;
      options.onAlive?.();
      switch (event.kind) {
        case "alive":
          reached = (task.call && event.path) ?? reached;
          copy ??= event.copy;
          return;
        case "begun":
          hasBegun = true;
          this.#startMs ??= performance.now() - this.#forkedAt;
          return options.onBegun?.(this.#startMs);
        case "found":
          report = event.report;
          return;
        case "progress":
          report = event.report;
          return options.onProgress?.(event.part);
        case "entries":
          return options.onEntries?.(event.entries);
        case "answer":
          return options.onAnswer?.(event.answer, (question) => this.#send({ question }));
        default:
          return onEnd(event);
      }
    });
    // Ticks are counted instead of time, so that a parent that was blocked or suspended does not blame the disk.
    const ticks = setInterval(() => {
      if (!hasBegun || !task.hung || task.answerer) return;
      silentSeconds++;
      if (silentSeconds <= HUNG_SECONDS) return;
      task.hung.add(reached);
      this.#abandon();
      onEnd(new HungDisk(reached));
    }, 1_000);
    const kill = () => void this.end();
    signal?.addEventListener("abort", kill, { once: true });
    this.#child.on("message", onEvent);
    this.#send({ task });
    const end = await Promise.race([ended, this.#closed]);
    clearInterval(ticks);
    this.#child.off("message", onEvent);
    signal?.removeEventListener("abort", kill);
    if (copy !== undefined) await removeTree(copy);
    checkNotAborted(task, signal);
    if (end instanceof RaftError) throw end;
    if (end instanceof Error) throw notStarted(task, end);
    if (end === undefined) return this.#afterDeath(task, hasBegun ? report : undefined);
    if (end.kind === "failed") throw errorOf(task, end);
    return end.report;
  }

  /** Kills the process, and resolves once it has exited. Between tasks it has nothing to clean up. */
  async end(): Promise<void> {
    if (this.#child.pid !== undefined) this.#child.kill("SIGKILL");
    if (!this.#isAbandoned) await this.#closed;
  }

  /** A process that waits for a disk may not even die. It must keep neither the caller nor this process waiting. */
  #abandon(): void {
    this.#isAbandoned = true;
    for (const handle of [this.#child, this.#child.channel]) handle?.unref();
    for (const stream of this.#child.stdio) stream?.destroy();
  }

  #send(request: ReadingRequest): void {
    // If the process is gone, `#closed` reports that.
    if (this.#child.pid !== undefined) this.#child.send(enclose(request), () => {});
  }

  /** @param report the findings so far. Undefined if the process died before it turned to the store. */
  #afterDeath(task: ReadingTask, report: StoreReport | undefined): StoreReport {
    const { exitCode, signalCode } = this.#child;
    const how = signalCode ?? `exit code ${exitCode}`;
    const stderr = this.#stderr;
    const line = errorLine(stderr);
    if (tellsOfShortage(stderr)) throw readerFailed(task, `failed: ${stderr.trim()}`);
    if (report === undefined) throw readerFailed(task, `was terminated (${how}) before it began. ${line}`.trim());
    if (exitCode === 0) throw readerFailed(task, "exited without a result");
    if (wasTerminated(this.#child, line !== "")) {
      throw failed(task, `the process that reads it was terminated (${how}) ${line}`);
    }
    return { ...report, problems: [...report.problems, `the store crashed the process that was reading it (${how})`] };
  }
}

/** @throws RaftError `ERR_ABORTED` if the signal is aborted. */
export function checkNotAborted({ path }: ReadingTask, signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new RaftError("ERR_ABORTED", `reading the store at ${path} was aborted`);
}

/** Whether a message has the kind of an event, and the report that belongs to that kind. */
function isEvent(message: unknown): boolean {
  const { kind, report } = Object(message);
  if (["found", "progress", "done"].includes(kind)) return Array.isArray(report?.problems);
  return ["begun", "alive", "entries", "answer", "failed"].includes(kind);
}

function start(task: ReadingTask, output: ReadingOptions["output"]): ChildProcess {
  const obstacle = obstacleToFork();
  if (obstacle) throw new ReaderFailure(obstacle.code, `the store at ${task.path} cannot be read: ${obstacle.message}`);
  checkHome();
  // The child inherits none of this process's options, such as preloaded modules or the debugger's port. It
  // connects to nothing, and loading extra certificates can triple the time that Node takes to start.
  const { NODE_OPTIONS: _options, NODE_EXTRA_CA_CERTS: _certificates, ...env } = process.env;
  try {
    const child = fork(fileURLToPath(ownModule("storage/inspection/reading-process")), {
      execArgv: [],
      env,
      serialization: "advanced",
      stdio: ["ignore", typeof output === "function" ? "pipe" : (output ?? "ignore"), "pipe", "ipc"],
    });
    if (typeof output === "function" && child.stdout !== null) output(child.stdout);
    return child;
  } catch (cause) {
    throw notStarted(task, cause as Error);
  }
}

const STDERR_LENGTH = 4_096;

/** Extracts the message line from what Node prints for an uncaught error. */
function errorLine(stderr: string): string {
  return /^\w*Error.*$/m.exec(stderr)?.[0] ?? "";
}

function errorOf(task: ReadingTask, event: ReadingEvent & { kind: "failed" }): RaftError {
  const { what, message, code, isFull } = event;
  if (code === "NO_COPY") {
    const problem = `the store at ${task.path} must be read in a copy, which the temporary folder cannot take`;
    const advice = "Set TMPDIR to a writable folder with enough space";
    return new CopyFailure("ERR_STORAGE_FAILED", `${problem}: ${message}. ${advice}`);
  }
  if (code === "COMMITTING") return new HungDisk(task.path, failed(task, message).message);
  const cause = code === undefined ? undefined : Object.assign(new Error(message), { code });
  if (what === "store") return isFull ? full(task, message) : failed(task, message, cause);
  return new RaftError(isFull ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED", `the backup cannot be written: ${message}`);
}

function failed({ path }: ReadingTask, why: string, cause?: unknown): RaftError {
  const info = cause === undefined ? {} : { cause };
  return new RaftError("ERR_STORAGE_FAILED", `the store at ${path} cannot be read: ${why}`, info);
}

function full({ path }: ReadingTask, why: string): RaftError {
  return new RaftError("ERR_STORAGE_FULL", `the store at ${path} cannot be opened while its disk is full: ${why}`);
}

function notStarted(task: ReadingTask, cause: Error): RaftError {
  return readerFailed(task, `cannot be started: ${cause.message}`, { cause });
}

function readerFailed({ path }: ReadingTask, what: string, info?: { cause: Error }): ReaderFailure {
  const message = `the store at ${path} cannot be read: the process that reads it ${what}`;
  return new ReaderFailure("ERR_STORAGE_FAILED", message, info);
}
