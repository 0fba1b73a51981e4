import type { LabColumns } from "../scenarios/scenario.ts";
import type { LabEvent } from "./events.ts";
import type { Failure, SolutionFile } from "./failure.ts";

// What the command and the threads of its pool exchange.

/** A run of one test. */
export interface TestRun {
  readonly name: string;
  readonly seed: number;
  readonly isTraced?: boolean;
  readonly keepsEvents?: boolean;
  /** The run fails as an endless loop instead of entering the solution's code for this time, counted from 1. */
  readonly stopAt?: number | undefined;
}

/** The paths or URLs of the student's files. At least one is given. */
export type Files = { readonly [File in SolutionFile]?: string | undefined };

/** Why a file cannot be loaded. */
export interface Unloadable {
  readonly unloadable: string;
  readonly file: SolutionFile;
}

export interface Task extends TestRun {
  readonly hrefs: Files;
  /** Shared memory, in which a thread that cannot answer shows its progress. */
  readonly pulse: Int32Array;
  /** Names the `BroadcastChannel` on which a thread sends its outcome if it must exit instead of returning. */
  readonly channel: string;
}

/** The place in `pulse` of the thread's id. It is 0 unless the solution is being loaded or tested. */
export const THREAD = 0;
/** Replaces that id when the thread has sent its outcome on `channel`. */
export const EXITING = -1;
/** The place in `pulse` that counts how often the solution's code was entered. */
export const ENTRIES = 1;
/** The place in `pulse` that counts the promises and microtasks of the current step. */
export const MICROTASKS = 2;
/** The place in `pulse` that has one of {@link LOADS} while a file is being loaded, and 0 otherwise. */
export const LOADING = 3;
export const LOADS = { raft: 1, kv: 2 } as const;

/** A failure as plain data, with the last events as text. */
export interface Failed extends Pick<Failure, "message" | "rule" | "peer" | "isEndless" | "operations"> {
  /** Undefined if that is not known. */
  readonly file: SolutionFile | undefined;
  readonly timeline: readonly string[];
}

/** How a run ended. `events` and `trace` are empty unless the run asked for them. */
export type Outcome = Pick<TestRun, "seed" | "stopAt"> & {
  readonly events: readonly LabEvent[];
  readonly trace: readonly string[];
  /** How many threads the run's thread has started in all its runs, as a logger's transport does at each load. */
  readonly startedThreads?: number;
} & (
    | { readonly verdict: "passed"; readonly columns: LabColumns }
    /** A legal move has spoilt every attempt at a script. `reason` is such as "the peer did not grant a vote". */
    | { readonly verdict: "none"; readonly columns: LabColumns; readonly reason: string }
    | { readonly verdict: "failed"; readonly error: Failed }
  );
