import { crc32 } from "node:zlib";
import type { Fields, Message } from "../proto/messages.ts";
import { checkRevision } from "./kv.ts";
import type { Transaction } from "./transaction.ts";
import { nextRecords } from "./versions.ts";

/* Requests for all versions that can be read, a part at a time. */

/** Continues the hash of all versions up to a revision that can still be read. `next`: where it is to be continued; "" at the end. */
export function hashPart(
  transaction: Transaction,
  { revision, hash, from }: Message<"HashPartRequest">,
): Fields<"HashPartResponse"> {
  const { messages, next, compact_revision } = readPart(transaction, revision, from);
  return { hash: messages.reduce((before, message) => crc32(message, before), hash), next, compact_revision };
}

/** Returns some of the versions up to a revision that can still be read, in order. */
export function versionsPart(
  transaction: Transaction,
  { revision, from }: Message<"VersionsPartRequest">,
): Fields<"VersionsPartResponse"> {
  const { messages, next, compact_revision } = readPart(transaction, revision, from);
  return { kvs: messages, next, compact_revision };
}

/** Peers with the same keys have the same versions here, whether or not they have removed what was compacted. */
function readPart({ index, state }: Transaction, revision: number, from: string) {
  checkRevision({ index }, revision);
  const { records, next = "" } = nextRecords(state, revision, from);
  const messages = records
    .flatMap(([, versions]) => versions)
    .filter(([version]) => version.mod_revision <= revision && index.isReadable(version))
    .map(([, message]) => message);
  return { messages, next, compact_revision: index.compacted };
}
