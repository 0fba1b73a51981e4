import { extendDeferral } from "./deferral.ts";
import { quorumValue } from "./quorum.ts";
import { confirmReads } from "./reads.ts";
import { currentTerm, type LeaderState, matchIndexOf, votersOf } from "./state.ts";

/*
 * A leader must decide when an entry can no longer be lost. The obvious rule is "once a majority has stored it", and
 * Figure 8 of the paper shows why that rule fails for an entry of an earlier term. With five peers:
 *
 * 1. p1 leads term 2, and its entry 2 reaches only p2.
 * 2. p5 leads term 3, appends another entry 2, and crashes before it sends that entry.
 * 3. p1 leads term 4, and copies its old entry 2 to p3. A majority now stores that entry.
 * 4. p1 crashes. p5 wins term 5, since its last term, 3, is later than 2, and overwrites entry 2 everywhere.
 *
 * Had p1 also replicated an entry of term 4 to a majority, p5 could not have won. So a leader counts replicas only for
 * entries of its own term, and committing such an entry commits all that precede it. A new leader appends a no-op, so
 * that the entries of earlier terms need not wait for the next command.
 *
 * Invariant (Leader Completeness, §5.4.3): every later leader has every entry up to the commit index.
 */

/** Advances the leader's commit index to the last entry of its term that a majority has on disk (§5.4.2). */
export function advanceCommit(state: LeaderState, now: number): void {
  const index = quorumValue(votersOf(state), (voter) => matchIndexOf(state, voter));
  if (index <= state.commitIndex || state.log.termAt(index) !== currentTerm(state)) return;
  state.commitIndex = index;
  const newsAt = now + state.options.commitNewsMs;
  state.leadership.deferredAt = Math.min(state.leadership.deferredAt, newsAt);
  extendDeferral(state, newsAt);
  confirmReads(state);
}
