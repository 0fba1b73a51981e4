import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** The factor by which a peer may exceed `snapshotEvery` while it is sending a snapshot (see driver.ts). */
const MAX_POSTPONED = 10;
/** How many entries a peer may apply while it takes a snapshot of many chunks. */
const SLACK_ENTRIES = 2_000;

/** Checks that the log does not grow without bound (§7): a snapshot soon covers the entries that were applied. */
export function checkBounds(subject: Subject, snapshotEvery: number): void {
  const { log } = subject.raft;
  const applied = subject.lastApplied - log.firstIndex;
  const limit = (MAX_POSTPONED + 3) * snapshotEvery + SLACK_ENTRIES;
  expectThat(applied <= limit, "bounded memory", () => {
    return `${nameOf(subject)} keeps ${applied} applied entries, with a snapshot every ${snapshotEvery}`;
  });
}
