import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { COMMIT_LEASES } from "./keys.ts";
import type { CommitLease } from "./protocol.ts";

// With optimistic concurrency alone, a busy executor wins every conflict and the others starve. So an executor that
// loses joins a queue, and while the queue is not empty only its head may commit: it has the commit lease. That expires by
// the log's time, since its holder may have died. Leases affect only fairness; safety rests on versions.

/** The queue, and since when its head has held the lease. */
type LeaseQueue = readonly [queue: readonly CommitLease[], since: number];

/** The lease of the queue's head; undefined if no executor waits. */
export function currentCommitLease(state: StateReader): CommitLease | undefined {
  return (state.get(COMMIT_LEASES) as LeaseQueue | undefined)?.[0][0];
}

/**
 * Decides whether an executor may commit, and updates the queue.
 * @param isCurrent whether its commit expects the current versions.
 */
export function takeCommitLease(state: StateWriter, lease: CommitLease, isCurrent: boolean, time: number): boolean {
  const stored = state.get(COMMIT_LEASES) as LeaseQueue | undefined;
  if (stored === undefined && isCurrent) return true;
  const [executor] = lease;
  let [queue, since] = stored ?? [[], time];
  const [head] = queue;
  // The log's time stands still after a clock is set back. A queued executor has waited out the lease on its own clock.
  const isOver = time - since >= (head?.[1] ?? 0) || queue.some(([waiting]) => waiting === executor);
  if (head !== undefined && head[0] !== executor && isOver) [queue, since] = [queue.slice(1), time];
  const isGranted = isCurrent && (queue[0]?.[0] ?? executor) === executor;
  if (isGranted) [queue, since] = [queue.slice(1), time];
  else if (!queue.some(([waiting]) => waiting === executor)) queue = [...queue, lease];
  save(state, [queue, since]);
  return isGranted;
}

/** Removes the executors for which `leaves` is true from the queue. */
export function leaveQueue(state: StateWriter, leaves: (executor: string) => boolean, time: number): void {
  const [queue, since] = (state.get(COMMIT_LEASES) as LeaseQueue | undefined) ?? [[], time];
  const rest = queue.filter(([executor]) => !leaves(executor));
  save(state, [rest, rest[0] === queue[0] ? since : time]);
}

function save(state: StateWriter, leases: LeaseQueue): void {
  if (leases[0].length > 0) state.put(COMMIT_LEASES, leases);
  else state.delete(COMMIT_LEASES);
}
