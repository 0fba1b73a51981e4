import type { Readable } from "node:stream";
import type { BackupOrigin } from "../backup/write-backup.ts";
import type { Durability } from "../store.ts";
import type { AnswererSpec } from "./answering.ts";
import type { EntryReport, ReadingDepth, StoreReport } from "./store-report.ts";

/** A task of the child process that reads stores. */
export interface ReadingTask {
  /** The store's folder. */
  readonly path: string;
  readonly depth: ReadingDepth;
  /**
   * Set this to check a store before a peer opens it; the store must not be in use. If it is intact, one record is
   * rewritten with this durability, to test that writing works. Without this option nothing is written.
   */
  readonly write?: Durability | undefined;
  /** Whether the peer has never run. Its store may then be partially created, which is not corruption. */
  readonly isNew?: boolean | undefined;
  /**
   * Whether the process throttles itself by sleeping for as long as it has worked, to leave the CPU and the disk to a
   * running cluster.
   */
  readonly isPaced?: boolean | undefined;
  /** The first and the last log entry to return. Only with depth `all`. */
  readonly entries?: readonly [from: number, to: number] | undefined;
  /** Writes a backup to `output`, if the store is found to be intact. */
  readonly backup?: BackupOrigin | undefined;
  /** Answers questions, if the store is found to be intact; see question-store.ts. */
  readonly answerer?: AnswererSpec | undefined;
  /**
   * Set by a reader that does not own the store; see readable-path.ts. If the process makes no progress, its path is
   * added here, and the task fails with `HungDisk`. An answerer may compute for long, and so has no such limit.
   */
  readonly hung?: Set<string> | undefined;
  /** Calls an export of one of flotilla's modules instead of reading a store; see `StoreReader.call`. */
  readonly call?: { readonly module: string; readonly name: string; readonly args: readonly unknown[] };
}

/** What the process is sent: a task, once the previous one has ended, or a question; see answering.ts. */
export type ReadingRequest = { readonly task: ReadingTask } | { readonly question: unknown };

/** What the process reports about a task. The last event is `done` or `failed`. */
export type ReadingEvent =
  /** The process is about to open the store. If it dies after this, the crash is attributed to the store. */
  | { readonly kind: "begun" }
  /** The process is not blocked. It may be about to access `path`, or have created the temporary folder `copy`. */
  | { readonly kind: "alive"; readonly path?: string; readonly copy?: string }
  /** The findings so far. Sent before a step that may crash the process. */
  | { readonly kind: "found"; readonly report: StoreReport }
  /** The findings so far, and the fraction of the work done. */
  | { readonly kind: "progress"; readonly part: number; readonly report: StoreReport }
  | { readonly kind: "entries"; readonly entries: readonly EntryReport[] }
  /** The process waits for a question. The first of these events has no answer. */
  | { readonly kind: "answer"; readonly answer: unknown }
  | { readonly kind: "done"; readonly report: StoreReport }
  /**
   * A system error prevented reading the store or writing the backup. This says nothing about the state of the store.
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
  /** Aborting it kills the process. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called several times a second with the fraction of the work done, from 0 to 1. Not called if the work finishes
   * sooner.
   */
  readonly onProgress?: ((part: number) => void) | undefined;
  /** Called about once a second or more often, unless the process is blocked, as by a hung disk. */
  readonly onAlive?: (() => void) | undefined;
  /** Called when the process turns to the store, with the milliseconds that it had taken to start up. */
  readonly onBegun?: ((startMs: number) => void) | undefined;
  /** Called with the requested entries, in order. */
  readonly onEntries?: ((entries: readonly EntryReport[]) => void) | undefined;
  /** Called with each answer, and a function that sends the next question. Undefined ends the questions. */
  readonly onAnswer?: ((answer: unknown, ask: (question: unknown) => void) => void) | undefined;
  /** Where the backup goes: a file descriptor, or a function that is called with a stream to read it from. */
  readonly output?: number | ((stream: Readable) => void) | undefined;
}
