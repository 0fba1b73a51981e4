import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { COMPACTION, type Compaction } from "./records.ts";
import type { Transaction } from "./transaction.ts";
import { type Found, keepVersions, nextRecords } from "./versions.ts";

/** Makes all revisions before one unreadable. Their records stay in the store until {@link purge} removes them. */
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

/** What earlier versions of flotilla have stored: they went from key to key, and `next` was a key. */
interface OldCompaction {
  readonly next: string | undefined;
}

/**
 * Removes some of the versions that do not survive a compaction. It goes from record to record, so that each is written once for all
 * versions that it loses. `more`: there are others, from the record `next` on.
 *
 * The request's revision is that of any compaction so far, since readers may still need what a later one has made unreadable. Without it,
 * as in the logs of earlier versions, the purge is that of the last compaction, and goes on where the store says.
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
