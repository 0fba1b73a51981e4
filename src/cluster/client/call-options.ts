import * as v from "valibot";
import { MILLISECONDS, numberIn, optionType, SIGNAL } from "../../base/options/option-types.ts";
import type { PeerRef } from "../../base/options/peer-ref.ts";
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

/** The options of `watch`, `alarm` and `outbox`. */
export interface WatchOptions {
  /** Ends the watch, the alarm or the outbox without an error when it is aborted. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `leader`. */
export interface LeaderOptions {
  /** Ends the wait when it is aborted. */
  readonly signal?: AbortSignal | undefined;
  /** How long to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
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

/** The names of the options that limit a wait. */
export const WAIT_NAMES = { timeoutMs: MILLISECONDS, signal: SIGNAL };
/** The names of the options of a session's queries. */
export const QUERY_NAMES = {
  ...WAIT_NAMES,
  consistency: v.picklist(CONSISTENCIES, `one of ${CONSISTENCIES.join(", ")}`),
  via: optionType("an array of one peer or more", (via) => Array.isArray(via) && via.length > 0),
  minIndex: numberIn("an index, 0 or more", 0),
};
