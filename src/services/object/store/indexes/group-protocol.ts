import type { ExactSum } from "./exact-sum.ts";

// The query for totals by group. Its steps are those of a sum, and each also reports how it has changed the groups. The
// reader adds those changes up, so the cost of a step does not depend on how many groups the earlier ones have found.

/** What the query has beyond that of a sum. */
export interface Grouping {
  readonly ask: "groups";
  /** The paths whose values are the key of a group. */
  readonly by: readonly string[];
}

/** The totals of a group, or a change to them, whose counts may be negative. */
export interface GroupTotals {
  /** Encoded like the key of an index; see classes/index-key.ts. */
  readonly key: string;
  count: number;
  /** Present if the query has a sum. */
  readonly sum?: ExactSum;
}

/** What a step has beyond that of a sum. */
export interface GroupChanges {
  /** Whether the step began at the start of the range. The reader must then discard the groups of earlier steps. */
  readonly isFirst: boolean;
  /** The changes since the query's `before`, at most one for each group. */
  readonly changes: readonly GroupTotals[];
}

/** An object's values cannot be the key of a group. */
export interface GroupRefusal {
  readonly refusal: "no key" | "long key";
  readonly id: string;
  readonly problem: string;
}
