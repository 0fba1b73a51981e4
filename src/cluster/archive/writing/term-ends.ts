import type { StoredLog } from "../../../raft/log.ts";

/*
 * A directory may continue an archive only if its history has the archive's last entry. To decide that after the log
 * has been compacted, it keeps a list of where each term ends; writers.ts has the rule. The list alone cannot be
 * trusted, since a writer waits for the disk only once in each term, and a copy of a running directory takes its files
 * at different moments:
 *
 * 1. A writer records that term 4 reaches entry 3, archives up to entry 6, and is killed before the list is saved
 *    again.
 * 2. By the list, the directory lacks entries 4 to 6, and would be refused by its own archive.
 * 3. In a copy whose log was taken before its list, the list claims entries that the log never had.
 *
 * So each start corrects the list by the log, and the list is the authority only for the terms that are compacted.
 *
 * Invariant: after a correction, the list has only entries that this directory has had.
 */

/** A log has the entries of `term` up to `lastIndex`. */
export interface TermEnd {
  readonly term: number;
  readonly lastIndex: number;
}

/** The terms of a log that has every committed entry of its directory. Wholly compacted terms are missing. */
export type LogTerms = Pick<StoredLog, "firstIndex" | "lastIndex" | "terms">;

/** The end of each term in the log. */
function endsIn({ terms, lastIndex }: LogTerms): TermEnd[] {
  return terms.map(({ term }, at) => ({ term, lastIndex: (terms[at + 1]?.firstIndex ?? lastIndex + 1) - 1 }));
}

/**
 * Corrects recorded ends by the log. A term that was compacted out of the log keeps its recorded end, which must precede
 * the log's oldest term. A term that the log never had is dropped.
 */
export function correctedBy(log: LogTerms, ends: readonly TermEnd[]): TermEnd[] {
  const [known, [oldest]] = [endsIn(log), log.terms];
  return ends.flatMap(({ term, lastIndex }) =>
    oldest !== undefined && term < oldest.term
      ? { term, lastIndex: Math.min(lastIndex, oldest.firstIndex - 1) }
      : known.filter((end) => end.term === term),
  );
}

/** The ends of all terms that have begun by an entry, as far as the log reveals them. */
export function endsUpTo(log: LogTerms, index: number): TermEnd[] {
  const [oldest] = log.terms;
  const ends = endsIn(log).filter((_, at) => (log.terms[at]?.firstIndex ?? 0) <= index);
  // A log that was replaced by a snapshot dates its oldest term from that snapshot, which may be too late.
  if (oldest === undefined || oldest.firstIndex >= log.firstIndex - 1) return ends;
  return [{ term: oldest.term - 1, lastIndex: Math.min(index, oldest.firstIndex - 1) }, ...ends];
}
