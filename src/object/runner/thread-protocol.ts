import type { Lines } from "../store/protocol.ts";
import type { Invocation } from "./runner.ts";
import type { SentThrown } from "./thrown.ts";

/** What the thread of a class is started with. */
export interface RunnerData {
  /** The URL of the module whose default export is the class. */
  readonly module: string;
  readonly argument: unknown;
  /** The memory of a `MachineCalls`, which says whether the user's code is running, and for which call. */
  readonly calls: SharedArrayBuffer;
  /** The app's flags whose preloads do not run in this thread. */
  readonly leftOut: readonly string[];
}

/** An operation of `Runner` with its arguments. Each gets a reply, in order. */
export type RunnerRequest =
  | readonly ["describe" | "adopt" | "keep" | "rollBack"]
  | readonly ["load", readonly Lines[], boolean]
  | readonly ["patch", Lines]
  | readonly ["run" | "peek", readonly Invocation[]];

/** The answer to "describe". */
export interface SentDescription {
  readonly methods: readonly string[];
  readonly reads: readonly string[];
  readonly hasClasses: boolean;
}

/** In a result, what a call has thrown is a `SentThrown`. */
export type RunnerReply =
  | { readonly isLoaded: boolean; readonly result: unknown }
  | { readonly isLoaded: boolean; readonly failure: SentThrown; readonly mayNeedPreloads: boolean };

/** The index of a `MachineCalls` while no call of a batch is running. */
export const NO_CALL = -1;
