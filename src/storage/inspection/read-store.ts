import { type ChildProcess, fork } from "node:child_process";
import type { Readable } from "node:stream";
import { RaftError } from "../../base/errors.ts";
import type { BackupOrigin } from "../backup/write-backup.ts";
import type { Durability } from "../store.ts";
import { readingProgram } from "./reading-program.ts";
import { EMPTY_REPORT, type EntryReport, type ReadingDepth, type StoreReport } from "./store-report.ts";

/** What the process that reads a store has to do. */
export interface ReadingTask {
  /** The store's folder. */
  readonly path: string;
  readonly depth: ReadingDepth;
  /**
   * Set to check a store before a peer opens it. The store must not be in use then. If it is sound, one record is
   * written again, with this durability, to test that writing works. Without this option nothing is written.
   */
  readonly write?: Durability | undefined;
  /** The first and the last log entry to return. Only with depth `all`. */
  readonly entries?: readonly [from: number, to: number] | undefined;
  /** Makes a backup and writes it to `output`, if the store was found to be sound. */
  readonly backup?: BackupOrigin | undefined;
}

/** What the process reports. */
export type ReadingEvent =
  /** The process is about to open the store. If it dies after this, the store is the reason. */
  | { readonly kind: "begun" }
  /** What was found so far. Sent before a step that may end the process. */
  | { readonly kind: "found"; readonly report: StoreReport }
  /** What was found so far, and how much of the work is done. */
  | { readonly kind: "progress"; readonly part: number; readonly report: StoreReport }
  | { readonly kind: "entries"; readonly entries: readonly EntryReport[] }
  | { readonly kind: "done"; readonly report: StoreReport }
  /**
   * The system has refused to read the store, or to write the backup. This says nothing about the state of the store.
   */
  | {
      readonly kind: "failed";
      readonly what: "store" | "backup";
      readonly message: string;
      /** The code of the system's error, if there was one. */
      readonly code: string | number | undefined;
      readonly isFull: boolean;
    };

export interface ReadingOptions {
  /** Ends the process when it aborts. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called several times a second with the part of the work that is done, from 0 to 1. Never called if the work is done
   * sooner.
   */
  readonly onProgress?: ((part: number) => void) | undefined;
  /** Called with the entries that the task asks for, in order. */
  readonly onEntries?: ((entries: readonly EntryReport[]) => void) | undefined;
  /** Where the backup goes: a file descriptor, or a function that is called with a stream to read it from. */
  readonly output?: number | ((stream: Readable) => void) | undefined;
}

/**
 * The signals with which a process ends that has followed a damaged page. Any other signal was sent by another process.
 */
const CRASHES: ReadonlySet<string> = new Set(["SIGBUS", "SIGSEGV", "SIGABRT", "SIGFPE", "SIGILL", "SIGTRAP", "SIGSYS"]);

/**
 * Reads a store in a process of its own, since a damaged page can end the process that reads it. The store may be in
 * use, unless the task asks for a write.
 * @returns what was found. If the store has ended the process, this is what was found before, with a problem that says
 * so.
 * @throws RaftError `ERR_STORAGE_FAILED` when the store could not be read for another reason: the process could not be
 * started, it was killed, or the files cannot be opened; `ERR_STORAGE_FULL` when the task asks for a write and the disk
 * is full; either of them when the backup cannot be written; `ERR_ABORTED` when the signal aborts.
 */
export async function readStore(task: ReadingTask, options: ReadingOptions = {}): Promise<StoreReport> {
  const { signal } = options;
  if (signal?.aborted) throw aborted(task);
  const child = start(task, options);
  const kill = () => child.kill("SIGKILL");
  signal?.addEventListener("abort", kill, { once: true });
  try {
    return await outcome(child, task, options);
  } finally {
    signal?.removeEventListener("abort", kill);
  }
}

function start(task: ReadingTask, { output }: ReadingOptions): ChildProcess {
  const { module, execArgv } = readingProgram();
  // The process gets none of the options that this one was started with, such as preloaded modules or the debugger's
  // port.
  const { NODE_OPTIONS: _, ...env } = process.env;
  try {
    const child = fork(module, [JSON.stringify(task)], {
      execArgv,
      env,
      serialization: "advanced",
      stdio: ["ignore", typeof output === "function" ? "pipe" : (output ?? "ignore"), "pipe", "ipc"],
    });
    if (typeof output === "function" && child.stdout !== null) output(child.stdout);
    return child;
  } catch (cause) {
    throw failed(task, `the process that reads it cannot be started: ${(cause as Error).message}`, cause);
  }
}

function outcome(child: ChildProcess, task: ReadingTask, options: ReadingOptions): Promise<StoreReport> {
  const { signal, onProgress, onEntries } = options;
  return new Promise((resolve, reject) => {
    let begun = false;
    let report = EMPTY_REPORT;
    let end: (() => void) | undefined;
    let stderr = "";
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      stderr = (stderr + text).slice(-STDERR_LENGTH);
    });
    child.on("message", (notice: ReadingEvent) => {
      switch (notice.kind) {
        case "begun":
          begun = true;
          break;
        case "found":
          report = notice.report;
          break;
        case "progress":
          report = notice.report;
          onProgress?.(notice.part);
          break;
        case "entries":
          onEntries?.(notice.entries);
          break;
        case "done":
          end = () => resolve(notice.report);
          break;
        case "failed":
          end = () => reject(refused(task, notice));
          break;
        default:
          notice satisfies never;
      }
    });
    // Emitted instead of "close" if the process could not be started.
    child.on("error", (cause) => {
      if (child.pid === undefined)
        reject(failed(task, `the process that reads it cannot be started: ${cause.message}`, cause));
    });
    child.on("close", (code, killedBy) => {
      const how = killedBy ?? `exit code ${code}`;
      if (signal?.aborted) reject(aborted(task));
      else if (end !== undefined) end();
      else if (begun && (killedBy === null || CRASHES.has(killedBy))) {
        const problem = `reading the store killed the process that did it (${how})`;
        resolve({ ...report, problems: [...report.problems, problem] });
      } else reject(failed(task, `the process that reads it was ended (${how}) ${lastLine(stderr)}`));
    });
  });
}

const STDERR_LENGTH = 4_096;

/** The line with the message, in what Node prints about an uncaught error. */
function lastLine(stderr: string): string {
  return /^\w*Error.*$/m.exec(stderr)?.[0] ?? "";
}

function refused(task: ReadingTask, notice: ReadingEvent & { kind: "failed" }): RaftError {
  const { what, message, code, isFull } = notice;
  const cause = code === undefined ? undefined : Object.assign(new Error(message), { code });
  if (what === "store") return isFull ? full(task, message) : failed(task, message, cause);
  return new RaftError(isFull ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED", `the backup cannot be written: ${message}`);
}

function failed({ path }: ReadingTask, why: string, cause?: unknown): RaftError {
  const info = cause === undefined ? {} : { cause };
  return new RaftError("ERR_STORAGE_FAILED", `the store at ${path} cannot be read: ${why}`, info);
}

function full({ path }: ReadingTask, why: string): RaftError {
  return new RaftError("ERR_STORAGE_FULL", `the store at ${path} is not opened while its disk is full: ${why}`);
}

function aborted({ path }: ReadingTask): RaftError {
  return new RaftError("ERR_ABORTED", `the reading of the store at ${path} was ended`);
}
