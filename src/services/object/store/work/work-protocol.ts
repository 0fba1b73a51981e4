import type { Spellings } from "../../common/spellings.ts";

// The part of protocol.ts that lists, counts, retries and cancels work, which is tasks and timers.

/**
 * - `waiting`: it is due, delayed, awaits a retry, or is held back by its group, a rate or a pause.
 * - `running`: a worker holds its lease. A timer runs within a transaction, and so never has this state.
 * - `failed`: no further attempt follows.
 */
export type WorkState = "waiting" | "running" | "failed";

/**
 * The two kinds of waiting work, which a filter can tell apart.
 * - `retrying`: an attempt has failed, and another follows.
 * - `scheduled`: no attempt has failed. It may be due already, or postponed by a `RetryLater`.
 */
export type WaitingState = "retrying" | "scheduled";

/** The object of a timer, or the one whose method has enqueued a task. Both are empty for the object of `replicate`. */
export interface WorkOrigin {
  /** The name of its class, as in `open`. */
  readonly class: string;
  readonly id: string;
}

/** A checked `TaskFilter` or `TimerFilter`. Times are milliseconds since 1970. */
export interface WorkFilter {
  readonly kind: "task" | "timer";
  /** That of a timer's object, or of a queue's pseudo-object. */
  readonly class?: string;
  readonly key?: string;
  readonly state?: WorkState | WaitingState;
  readonly origin?: { readonly class: string; readonly id?: string };
  readonly error?: string;
  /** Since format 17. */
  readonly errorSpellings?: Spellings;
  /** Since format 18. It is cut by `countedText`. */
  readonly exactError?: string;
  readonly from?: number;
  readonly to?: number;
  readonly method?: string;
  readonly errorGroup?: string;
  /** The highest `since`; see `StoredTimer`. */
  readonly asOf?: number;
}

/** A step of a scan. `from` is the `next` of the previous step, or empty. `now` is the reader's wall clock. */
export interface WorkScan {
  readonly filter: WorkFilter;
  readonly from: string;
  readonly now: number;
  /** In a selection for steps with `bySince`: their action. */
  readonly action?: BulkStep["action"];
}

/** How many matching tasks or timers one step of a count has found in each state. Add up the steps. */
export interface WorkCount {
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
  /** The 100 most frequent last errors, in that order. Each is cut to 200 characters, and works as a filter's `exactError`. */
  readonly errors: readonly { readonly error: string; readonly count: number }[];
  /** The `after` of the next step, which is safe in a URL; undefined after the last step. */
  readonly next: string | undefined;
  /** Present with the option `details`. */
  readonly details?: WorkDetails;
}

/** What one step of a count has found besides. */
export interface WorkDetails {
  /** The present state of all work, as a filter's `asOf`. Give that of the first step to the other steps, and to an action. */
  readonly asOf: number;
  /** How many of the waiting items are retrying. The others are scheduled. */
  readonly retrying: number;
  /** All groups of the last errors, the largest first. `group` is a filter's `errorGroup`. */
  readonly errorGroups: readonly { readonly group: string; readonly count: number }[];
  /** The scheduled items, by queue or by class and method. */
  readonly scheduled: readonly ScheduledWork[];
}

/** The scheduled tasks of a queue, or the scheduled timers of a method. */
export interface ScheduledWork {
  /** The filter that selects them. */
  readonly filter: { readonly queue: string } | { readonly class: string; readonly method: string };
  readonly count: number;
  /** How many of them are occurrences of timers that repeat. */
  readonly repeating: number;
  /** When the last one is due, in milliseconds since 1970. */
  readonly lastDue: number;
}

/** What a bulk action needs to know of a task or timer. `number` is as in a {@link BulkItem}. */
export type Selected = readonly [object: string, key: string, number: number, bytes: number, isBlocked: boolean];

export interface Selection {
  readonly selected: readonly Selected[];
  readonly next: string | undefined;
}

/** `number` is that of its `StoredTimer` when it was selected or, in a step with `bySince`, its `sinceFor` the action. */
export type BulkItem = readonly [object: string, key: string, number: number];

/** Retries or cancels those of the items that still match. */
export interface BulkStep {
  readonly action: "cancel" | "retry";
  readonly filter: WorkFilter;
  /** The first step has none. Those of a retry are in the order of their numbers, across all steps. */
  readonly items: readonly BulkItem[];
  readonly isLast: boolean;
  /** How many items the earlier steps have handled. A receipt takes precedence. */
  readonly count: number;
  readonly receipt?: readonly [key: string, fingerprint: string, retentionMs: number];
  /** Only the logs of format 13 lack it. */
  readonly bySince?: true;
}

/** How many items the action has handled so far. False if its receipt is that of another filter. */
export type BulkAnswer = false | { readonly count: number; readonly isDone: boolean };

/** The objects whose timers, or the pseudo-objects whose tasks, a step may change. */
export function objectsIn({ filter, items }: BulkStep, kind: WorkFilter["kind"]): Set<string> {
  return new Set(filter.kind === kind ? items.map(([object]) => object) : []);
}
