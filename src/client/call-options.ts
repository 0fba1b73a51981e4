import type { RaftError } from "../base/errors.ts";
import { invalidOption } from "../base/invalid-option.ts";
import type { PeerRef } from "../base/peer-ref.ts";
import { CONSISTENCIES, type Consistency } from "./protocol.ts";

/** The options of all calls that wait for an answer. */
export interface WaitOptions {
  /**
   * Ends the wait when it is aborted. A command that a peer already has may still be applied: its outcome is unknown.
   */
  readonly signal?: AbortSignal;
  /** The caller's name, for the rules of `faults.client`. */
  readonly client?: string;
  /** How long to wait, in milliseconds. The default, 5,000, is long enough for several elections. */
  readonly timeoutMs?: number;
}

/** The options of `propose`. */
export interface ProposeOptions extends WaitOptions {
  /**
   * Called when the leader has the command in its log, with the command's position there. The command may still be
   * lost. What it throws is an uncaught exception, and does not affect the command.
   */
  readonly onAppended?: (at: { readonly index: number; readonly term: number }) => void;
}

/** The options of `query`. */
export interface QueryOptions extends WaitOptions {
  /**
   * How fresh the answer must be. Default `linearizable`.
   * - `linearizable`: it reflects everything that was acknowledged to any client before the query began.
   * - `lease`: the same. A leader that has just lost the majority still answers, until its lease ends.
   * - `local`: it reflects what the peer has applied, which may be old. This needs no leader.
   */
  readonly consistency?: Consistency;
  /** The peers that may answer. Default: all. */
  readonly via?: readonly PeerRef[];
  /** The peer answers only after it has applied the entry of this index. Default 0. */
  readonly minIndex?: number;
}

/** The options of `watch` and `alarm`. */
export interface WatchOptions {
  /** Ends the watch or the alarm without an error when it is aborted. */
  readonly signal?: AbortSignal | undefined;
}

/** The result of a command that was committed and applied. */
export interface Proposed<Result = unknown> {
  readonly index: number;
  readonly term: number;
  /** What the state machine's `apply` returned. */
  readonly result: Result;
}

/** The options of a query, each of which may be undefined. */
export type QueryInput = { readonly [Name in keyof QueryOptions]?: QueryOptions[Name] | undefined };

// The checks of these options are for callers without TypeScript.

/** The names of the options of a session's commands. */
export const WAIT_NAMES = { timeoutMs: true, signal: true };
/** The names of the options of a session's queries. */
export const QUERY_NAMES = { ...WAIT_NAMES, consistency: true, via: true, minIndex: true };

/** The error of an invalid `timeoutMs`, if it is one. */
export function invalidTimeout(timeoutMs: unknown): RaftError | undefined {
  if (typeof timeoutMs === "number" && timeoutMs >= 0) return undefined;
  return invalidOption("timeoutMs", "a number of milliseconds, 0 or more", timeoutMs);
}

/** The error of an invalid `onAppended`, if it is one. */
export function invalidOnAppended(onAppended: unknown): RaftError | undefined {
  if (onAppended === undefined || onAppended === null || typeof onAppended === "function") return undefined;
  return invalidOption("onAppended", "a function", onAppended);
}

/** The error of an invalid `client` or `via`, if there is one. */
export function invalidRoute({ client, via }: { readonly client?: unknown; readonly via?: unknown }) {
  if (client !== undefined && typeof client !== "string") return invalidOption("client", "a name", client);
  if (via === undefined || (Array.isArray(via) && via.length > 0)) return undefined;
  return invalidOption("via", "the names of one peer or more", via);
}

/** The error of an invalid `consistency` or `minIndex`, if there is one. */
export function invalidFreshness({ consistency, minIndex }: QueryInput): RaftError | undefined {
  if (consistency !== undefined && !CONSISTENCIES.includes(consistency)) {
    return invalidOption("consistency", `one of ${CONSISTENCIES.join(", ")}`, consistency);
  }
  if (minIndex === undefined || (typeof minIndex === "number" && minIndex >= 0)) return undefined;
  return invalidOption("minIndex", "an index, 0 or more", minIndex);
}
