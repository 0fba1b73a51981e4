import { crc32 } from "../../../base/bytes/crc32.ts";
import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { nextRecords } from "./versions.ts";
import type { View } from "./view.ts";

/*
 * Paged requests for all versions up to a revision that survive a compaction. `next` is the continuation cursor, and ""
 * at the end. Both throw an EtcdError if a later compaction has been purged.
 */

/** Continues the hash of the versions. */
export function hashPart(view: View, request: Message<"HashPartRequest">): Fields<"HashPartResponse"> {
  const { kvs, next } = versionsPart(view, request);
  return { hash: kvs.reduce((before, message) => crc32(message, before), request.hash), next };
}

/** Peers with the same keys have the same versions here, whether or not they have purged the compaction. */
export function versionsPart({ index, state }: View, { revision, from, compacted }: Message<"VersionsPartRequest">) {
  if (compacted < index.purged) throw refusal("compacted");
  const { records, next = "" } = nextRecords(state, revision, from);
  const kvs = records
    .flatMap(([, versions]) => versions)
    .filter(([version]) => version.mod_revision <= revision && index.survives(version, compacted))
    .map(([, message]) => message);
  return { kvs, next };
}
