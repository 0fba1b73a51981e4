import { crc32 } from "node:zlib";
import type { Fields, Message } from "../proto/messages.ts";
import { checkRevision } from "./kv.ts";
import { nextRecords } from "./versions.ts";
import type { View } from "./view.ts";

/* Requests for all versions that can be read, a part at a time. */

/** Continues the hash of all versions up to a revision that can still be read. `next`: where it is to be continued; "" at the end. */
export function hashPart(view: View, { revision, hash, from }: Message<"HashPartRequest">): Fields<"HashPartResponse"> {
  const { messages, next, compact_revision } = readPart(view, revision, from);
  return { hash: messages.reduce((before, message) => crc32(message, before), hash), next, compact_revision };
}

/** Returns some of the versions up to a revision that can still be read, in order. */
export function versionsPart(
  view: View,
  { revision, from }: Message<"VersionsPartRequest">,
): Fields<"VersionsPartResponse"> {
  const { messages, next, compact_revision } = readPart(view, revision, from);
  return { kvs: messages, next, compact_revision };
}

/** Peers with the same keys have the same versions here, whether or not they have removed what was compacted. */
function readPart(view: View, revision: number, from: string) {
  const { index, state } = view;
  checkRevision(view, revision);
  const { records, next = "" } = nextRecords(state, revision, from);
  const messages = records
    .flatMap(([, versions]) => versions)
    .filter(([version]) => version.mod_revision <= revision && index.survives(version, index.compacted))
    .map(([, message]) => message);
  return { messages, next, compact_revision: index.compacted };
}
