import type { StoredLog } from "../../raft/log.ts";

/** A log has the entries of a term up to this one. */
export interface TermEnd {
  readonly term: number;
  readonly lastIndex: number;
}

/** The terms of a log that has every committed entry of its directory. It has forgotten those that are wholly compacted. */
export type LogTerms = Pick<StoredLog, "firstIndex" | "lastIndex" | "terms">;

/** Where each term ends that the log knows. */
function endsIn({ terms, lastIndex }: LogTerms): TermEnd[] {
  return terms.map(({ term }, at) => ({ term, lastIndex: (terms[at + 1]?.firstIndex ?? lastIndex + 1) - 1 }));
}

/** The ends of the same terms, according to the log. A term that it has forgotten keeps its end, and one that it lacks has none. */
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
