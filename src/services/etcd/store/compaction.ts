import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { COMPACTION, type Compaction } from "./records.ts";
import type { Transaction } from "./transaction.ts";
import { type Found, keepVersions, nextRecords } from "./versions.ts";

/**
 * Makes all revisions before the given one unreadable. Their records stay in the store until {@link purge} removes
 * them.
 */
export function compact(
  { index, state }: Transaction,
  { revision }: Message<"CompactionRequest">,
): Fields<"CompactionResponse"> {
  if (revision <= index.compacted) throw refusal("compacted");
  if (revision > index.revision) throw refusal("futureRevision");
  index.compacted = revision;
  state.put(COMPACTION, { revision, from: "" } satisfies Compaction);
  return {};
}

/** The format stored by earlier versions of flotilla, which purged key by key, with `next` as a key. */
interface OldCompaction {
  readonly next: string | undefined;
}

/**
 * Removes some of the versions that do not survive a compaction. It proceeds record by record, so that each is
 * rewritten only once. `more` means that others remain, starting at the record `next`.
 *
 * The request's revision may be that of any past compaction, since readers may still need what a later one has made
 * unreadable. Without a revision, as in the logs of earlier versions, it purges the last compaction and resumes from
 * the position in the store.
 */
export function purge(transaction: Transaction, request: Message<"PurgeRequest">): Fields<"PurgeResponse"> {
  const { index, state } = transaction;
  const last = (state.get(COMPACTION) ?? {}) as Partial<Compaction & OldCompaction>;
  if (last.from === undefined && last.next === undefined) return {};
  const { revision = 0, from = "" } = request.revision > 0 && request.revision <= index.compacted ? request : last;
  index.purged = Math.max(index.purged, revision);
  transaction.write();
  const { records, next } = nextRecords(state, revision, from);
  /** How many versions each key loses. */
  const removed = new Map<string, number>();
  for (const [record, versions] of records) {
    const kept: Found[] = [];
    for (const found of versions) {
      const [version] = found;
      if (index.survives(version, revision)) kept.push(found);
      else removed.set(version.key, (removed.get(version.key) ?? 0) + 1);
    }
    if (kept.length < versions.length) keepVersions(state, record, kept);
  }
  for (const [key, count] of removed) index.removeFirst(key, count);
  if (revision === last.revision) state.put(COMPACTION, { revision, from: next } satisfies Compaction);
  return { more: next !== undefined, next };
}
