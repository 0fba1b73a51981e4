import { extendDeferral } from "./deferral.ts";
import { quorumValue } from "./quorum.ts";
import { confirmReads } from "./reads.ts";
import { currentTerm, type LeaderState, matchIndexOf, votersOf } from "./state.ts";

/**
 * Advances the leader's commit index to the last entry that a majority has on disk, if that entry is of the current term.
 * Entries of earlier terms are committed only together with one of the current term (§5.4.2, Figure 8).
 */
export function advanceCommit(state: LeaderState, now: number): void {
  const index = quorumValue(votersOf(state), (voter) => matchIndexOf(state, voter));
  if (index <= state.commitIndex || state.log.termAt(index) !== currentTerm(state)) return;
  state.commitIndex = index;
  const newsAt = now + state.options.commitNewsMs;
  state.leadership.deferredAt = Math.min(state.leadership.deferredAt, newsAt);
  extendDeferral(state, newsAt);
  confirmReads(state);
}
