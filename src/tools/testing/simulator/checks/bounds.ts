import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** The factor by which a peer may exceed `snapshotEvery` while it is sending a snapshot (see snapshot-reasons.ts). */
const MAX_POSTPONED = 10;
/** A spaced snapshot of any size is overdue after this many entries, and this many more for each of its bytes. */
const OVERDUE_ENTRIES = 3_000_000;
const OVERDUE_ENTRIES_PER_BYTE = 0.008;
/** A smaller snapshot is never spaced (see snapshot-spacing.ts). */
const TINY_BYTES = 256 << 10;
/** How many entries a peer may apply while it takes a snapshot of many chunks. */
const SLACK_ENTRIES = 2_000;

/** For each process, its last commit index and the largest step by which that has advanced. */
const commits = new WeakMap<Subject, { index: number; largestStep: number }>();
/** For each disk, the last entry that was applied while its log was kept for a follower. Such a log is limited only in bytes. */
const keptUntil = new WeakMap<Subject["image"], number>();

/**
 * Checks that the log does not grow without bound (§7): a snapshot soon covers the entries that were applied. A backlog
 * that is committed in one step is allowed in addition, since it is applied before a snapshot can begin.
 */
export function checkBounds(subject: Subject, snapshotEvery: number): void {
  const { log, commitIndex, snapshot } = subject.raft;
  const before = commits.get(subject) ?? { index: commitIndex, largestStep: 0 };
  const largestStep = Math.max(before.largestStep, commitIndex - before.index);
  commits.set(subject, { index: commitIndex, largestStep });
  if (subject.driver?.keepsLog) keptUntil.set(subject.image, subject.lastApplied);
  const applied = subject.lastApplied - Math.max(log.firstIndex, keptUntil.get(subject.image) ?? 0);
  const bytes = subject.snapshots?.isSpaced ? (snapshot?.bytes ?? 0) : 0;
  const spacing = bytes < TINY_BYTES ? 0 : OVERDUE_ENTRIES + OVERDUE_ENTRIES_PER_BYTE * bytes;
  const limit = (MAX_POSTPONED + 3) * snapshotEvery + spacing + SLACK_ENTRIES + largestStep;
  expectThat(applied <= limit, "bounded memory", () => {
    return `${nameOf(subject)} keeps ${applied} applied entries, with a snapshot every ${snapshotEvery}`;
  });
}
