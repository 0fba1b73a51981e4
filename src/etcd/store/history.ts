import type { Fields, Message } from "../proto/messages.ts";
import { isWithin } from "./key-index.ts";
import type { Transaction } from "./transaction.ts";
import { recordOf, recordsFrom } from "./versions.ts";

/** The most revisions that one answer looks at. */
const MAX_REVISIONS = 1_000;
/** An answer ends with the revision that makes it longer than this. */
const MAX_BYTES = 16 << 20;

/**
 * Returns the changes from a revision on, in order. The revision in the header is the last that the answer covers, so the next question begins
 * with the one after it. With `compact_revision` there are no events, because some of them were compacted.
 */
export function changes(transaction: Transaction, request: Message<"WatchCreateRequest">): Fields<"WatchResponse"> {
  const { start_revision, prev_kv } = request;
  const { index, state } = transaction;
  const present = { header: { revision: index.revision } };
  if (start_revision === 0 || start_revision > index.revision) return present;
  if (start_revision < index.compacted) return { ...present, compact_revision: index.compacted };
  const events: Fields<"Event">[] = [];
  let bytes = 0;
  let revision = start_revision;
  for (const [, versions] of recordsFrom(state, recordOf(start_revision))) {
    for (const [version, kv] of versions) {
      if (version.mod_revision > revision) {
        if (bytes > MAX_BYTES || version.mod_revision - start_revision >= MAX_REVISIONS) {
          return { header: { revision }, events };
        }
        revision = version.mod_revision;
      }
      if (version.mod_revision < start_revision || !isWithin(version.key, request)) continue;
      const before = prev_kv ? index.at(version.key, version.mod_revision - 1) : undefined;
      const previous = before === undefined ? undefined : transaction.message(before);
      events.push({ type: version.version === 0 ? "DELETE" : "PUT", kv, prev_kv: previous });
      bytes += kv.length + (previous?.length ?? 0);
    }
  }
  return { ...present, events };
}
