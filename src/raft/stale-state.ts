import type { Progress } from "./progress.ts";
import { replacesStale } from "./snapshot-info.ts";
import type { LeaderState, State } from "./state.ts";

/*
 * Raft assumes that a peer can bring its state up to date by applying its log. The option `minStateIndex` says that this
 * peer cannot: its state is stale until it has installed a leader's snapshot of at least that index.
 *
 * Only the state is in doubt, so the peer votes, stores entries and may be elected like any other. Beyond that:
 *
 * - As a follower it names the index in each successful reply. It installs such a snapshot even if its log has the last
 *   entry, and then keeps that log, since it has acknowledged the later entries.
 * - As a leader it accepts no command and sends no snapshot. It brings a voter whose state is not stale up to date, and
 *   transfers the leadership to it.
 *
 * Invariant: elections and commits follow the usual rules, and a stale state never reaches another peer.
 */

/** Whether this peer's state must be replaced before any entry is applied to it. */
export function isStale(state: State): boolean {
  return state.awaitedState > 0;
}

/** Whether the leader has the snapshot that a stale follower awaits. */
export function hasAwaitedSnapshot(state: LeaderState, progress: Progress): boolean {
  return replacesStale(state.snapshot?.index ?? 0, progress.awaitedState);
}

/** The entry that this leader's next snapshot must include for its stale followers. 0 if the current one suffices. */
export function awaitedSnapshot(state: State): number {
  let index = 0;
  for (const { awaitedState } of state.leadership?.progress.values() ?? []) index = Math.max(index, awaitedState);
  return index > (state.snapshot?.index ?? 0) && !isStale(state) ? index : 0;
}
