import type { MessagePort } from "node:worker_threads";
import type { Description } from "../classes/description.ts";
import type { Query } from "../store/protocol.ts";
import type { AsideWork, Invocation, Update, Visibility, Work } from "./runner.ts";
import type { SentThrown } from "./thrown.ts";

/** What the thread of a module is started with. */
export interface RunnerData {
  /** The URL of the module whose default export is the class or, with `isMany`, the classes by name. */
  readonly module: string;
  readonly isMany: boolean;
  readonly argument: unknown;
  readonly cacheBytes: number;
  /** The memory of a `MachineCalls`, which says whether the user's code is running, and for which call. */
  readonly calls: SharedArrayBuffer;
  /** The answer to each {@link Lookup} arrives on this port. The word is then set to 1, and notified. */
  readonly answers: { readonly port: MessagePort; readonly word: Int32Array };
  /** One shared number: the milliseconds to add to the wall clock, as of the latest request. */
  readonly wallOffset: Float64Array;
  /** The app's flags whose preloads do not run in this thread. */
  readonly leftOut: readonly string[];
}

/** An operation of `Runner` with its arguments. Each gets a reply, in order. */
export type RunnerRequest =
  | readonly ["describe" | "keep" | "rollBack"]
  | readonly ["update", Update]
  | readonly ["run", Work]
  | readonly ["uncached", readonly string[]]
  | readonly ["peek", readonly Invocation[], Visibility]
  | readonly ["runAside", AsideWork];

/** The answer to "describe", by class name. */
export type SentDescriptions = ReadonlyMap<
  string,
  Omit<Description, "classes" | "sample"> & { readonly hasClasses: boolean }
>;

/** In a result, what a call has thrown is a `SentThrown`. */
export type RunnerReply =
  { readonly result: unknown } | { readonly failure: SentThrown; readonly mayLoadOnRetry: boolean };

/** Sent during "run" or "runAside", by a method that waits for the store's answer. */
export interface Lookup {
  readonly query: Query;
}

/*
 * The thread's `MachineCalls` tells how it has died. The call is "apply" in a method, "query" in one that runs speculatively,
 * and otherwise "none". The index is the position of the latest item in the current request, or one of these.
 */
export const NO_ITEM = -2;
export const NO_REQUEST = -1;
