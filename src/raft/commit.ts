import { extendDeferral } from "./deferral.ts";
import { quorumValue } from "./quorum.ts";
import { confirmReads } from "./reads.ts";
import { currentTerm, matchIndexOf, type State, votersOf } from "./state.ts";

/**
 * Advances the leader's commit index to the last entry that a majority has on disk, if that entry is of the current term.
 * Entries of earlier terms are committed only together with one of the current term (§5.4.2, Figure 8).
 */
export function advanceCommit(state: State, now: number): void {
  const index = quorumValue(votersOf(state), (voter) => matchIndexOf(state, voter));
  if (index <= state.commitIndex || state.log.termAt(index) !== currentTerm(state)) return;
  state.commitIndex = index;
  const newsAt = now + state.options.commitNewsMs;
  state.deferredAt = Math.min(state.deferredAt, newsAt);
  extendDeferral(state, newsAt);
  confirmReads(state);
}
