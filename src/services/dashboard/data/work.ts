import type { ListedTimer, TaskFilter, TaskInfo, TimerFilter, WaitingState, WorkState } from "../../../index.ts";
import { HttpError } from "../http/errors.ts";
import { pick } from "../http/params.ts";
import { parseDate } from "./value-types.ts";

/** Tasks or timers, with the names of their methods. The dashboard treats both alike. */
export type WorkKind = typeof TASKS | typeof TIMERS;
export type WorkItem = TaskInfo | ListedTimer;

export const TASKS = {
  noun: "task",
  page: "tasks",
  title: "Tasks",
  scan: "scanTasks",
  count: "countTasks",
  retry: "retryTasks",
  cancel: "cancelTasks",
} as const;

export const TIMERS = {
  noun: "timer",
  page: "timers",
  title: "Timers",
  scan: "scanTimers",
  count: "countTimers",
  retry: "retryTimers",
  cancel: "cancelTimers",
} as const;

const NAMES = [
  "state",
  "queue",
  "class",
  "id",
  "method",
  "key",
  "error",
  "exactError",
  "errorGroup",
  "from",
  "to",
] as const;

/** A filter, as the parameters of a link. */
export type Selection = { readonly [Name in (typeof NAMES)[number]]?: string };

export function selectionIn(params: URLSearchParams): Selection {
  return pick(params, NAMES);
}

export function stateOf({ state, error, failures }: WorkItem): Exclude<WorkState, "waiting"> | WaitingState {
  if (state !== "waiting") return state;
  return error !== undefined || failures > 0 ? "retrying" : "scheduled";
}

/** Selects one item, for as long as it stays in its state. */
export function selectionOf(item: WorkItem): Selection {
  const [key, state] = [item.key, stateOf(item)];
  return "queue" in item ? { queue: item.queue, key, state } : { ...item.origin, key, state };
}

/** @param asOf that of a tally, to select only what it has counted. */
export function filterOf(
  { class: name, id, state, error, from, to, ...rest }: Selection,
  asOf?: number,
): TaskFilter & TimerFilter {
  if (id !== undefined && name === undefined) throw new HttpError(400, 'The parameter "id" needs "class".');
  return {
    ...rest,
    ...(name && { origin: { class: name, ...(id && { id }) } }),
    ...(state && { state: state as WorkState }),
    ...(error && { errorInAnyCase: error }),
    ...(from && { from: parseDate(from) }),
    ...(to && { to: parseDate(to) }),
    ...(asOf !== undefined && { asOf }),
  };
}
