import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { PeerDebugState } from "../../../cluster/monitoring/debug-state.ts";
import type { Frame } from "../frame.ts";

/** One index of one peer's log. */
export interface Cell {
  readonly index: number;
  /** `uncommitted`: the peer does not know the entry to be committed. `compacted`: only its snapshot has it. */
  readonly state: "absent" | "compacted" | "committed" | "uncommitted";
  /** Undefined if the log has no such entry, or the peer has not reported its term. */
  readonly term: number | undefined;
  /** Whether it is the first entry of a term, which is its leader's no-op. */
  readonly isNoop?: boolean;
}

/** The `count` indexes to show. They end with the longest log, or begin with 1 while all logs are shorter. */
export function lastIndexes(peers: readonly PeerStatus[], count: number): number[] {
  const last = Math.max(count, ...peers.map(({ lastIndex }) => lastIndex));
  return Array.from({ length: count }, (_, at) => last - count + 1 + at);
}

/**
 * The debug states of a frame, which are older than its statuses. A log that ends in the peer's current term is a prefix
 * of that term's leader's, so its terms are final up to the status's commit index too.
 */
export function debugStatesOf({ peers, debugStates }: Frame): [string, PeerDebugState][] {
  return debugStates.map(([id, state]) => {
    const peer = peers.find((one) => one.id === id && one.currentTerm === state.terms.at(-1)?.term);
    return [id, { ...state, commitIndex: Math.max(state.commitIndex, peer?.commitIndex ?? 0) }];
  });
}

/** What a peer's log has at an index. */
export function cellOf(peer: PeerStatus, debugState: PeerDebugState | undefined, index: number): Cell {
  if (index > peer.lastIndex) return { index, state: "absent", term: undefined };
  if (index < peer.firstIndex) return { index, state: "compacted", term: undefined };
  const state = index <= peer.commitIndex ? "committed" : "uncommitted";
  if (debugState === undefined) return { index, state, term: undefined };
  const { terms, lastIndex, commitIndex } = debugState;
  const run = terms.findLast(({ firstIndex }) => firstIndex <= index);
  // Terms never decrease along a log, so whatever follows an entry of the current term has that term too.
  if (!run || (index > lastIndex && run.term !== peer.currentTerm)) return { index, state, term: undefined };
  // The first run may have begun earlier than it says.
  const isNoop = index === run.firstIndex && run !== terms[0];
  // The status is from another time than the terms, so it may have committed an entry that replaces this one.
  return { index, state: index > commitIndex ? "uncommitted" : state, term: run.term, isNoop };
}
