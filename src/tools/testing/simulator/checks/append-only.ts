import type { Save } from "../../../../raft/effects.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** Leader Append-Only (Figure 3, §5.3): a leader never overwrites or deletes entries in its log. */
export function checkAppendOnly(subject: Subject, { resetTo, truncateFrom, hardState }: Save): void {
  // If the save has a new term, the peer was elected in this iteration, and may have truncated its log as a follower.
  if (subject.raft.role !== "leader" || hardState !== undefined) return;
  expectThat(resetTo === undefined && truncateFrom === undefined, "leader append-only", () => {
    return `${nameOf(subject)} leads in term ${subject.raft.currentTerm}, and drops entries from ${truncateFrom ?? "its first"} on`;
  });
}
