import type { PeerId } from "./message.ts";

/** The smallest number of `voters` that is a majority. Any two majorities have a voter in common. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Whether the voters for which `agrees` holds are a majority (§5.2). */
export function isQuorum(voters: readonly PeerId[], agrees: (voter: PeerId) => boolean): boolean {
  let count = 0;
  for (const voter of voters) if (agrees(voter)) count++;
  return count >= majority(voters.length);
}

/**
 * The highest value that a majority of the voters has reached. For match indexes, this is the last entry that a
 * majority has on disk (§5.3).
 *
 * It runs on every acknowledgement, for a handful of voters, so it uses an insertion sort.
 */
export function quorumValue(voters: readonly PeerId[], reachedBy: (voter: PeerId) => number): number {
  const descending: number[] = [];
  for (const voter of voters) {
    const value = reachedBy(voter);
    let at = descending.length;
    for (; at > 0 && (descending[at - 1] ?? 0) < value; at--) descending[at] = descending[at - 1] ?? 0;
    descending[at] = value;
  }
  return descending[majority(voters.length) - 1] ?? 0;
}
