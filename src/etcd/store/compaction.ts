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
 * Removes some of the versions that are unreadable since the last compaction. `more`: there are others. It goes from record to record, so that
 * each is written once for all versions that it loses.
 */
export function purge(transaction: Transaction): Fields<"PurgeResponse"> {
  const { index, state } = transaction;
  const { revision = 0, from, next } = (state.get(COMPACTION) ?? {}) as Partial<Compaction & OldCompaction>;
  if (from === undefined && next === undefined) return {};
  transaction.write();
  const part = nextRecords(state, revision, from ?? "");
  /** How many versions each key loses. */
  const removed = new Map<string, number>();
  for (const [record, versions] of part.records) {
    const kept: Found[] = [];
    for (const found of versions) {
      const [version] = found;
      if (index.isReadable(version)) kept.push(found);
      else removed.set(version.key, (removed.get(version.key) ?? 0) + 1);
    }
    if (kept.length < versions.length) keepVersions(state, record, kept);
  }
  for (const [key, count] of removed) index.removeFirst(key, count);
  state.put(COMPACTION, { revision, from: part.next } satisfies Compaction);
  return { more: part.next !== undefined };
}
