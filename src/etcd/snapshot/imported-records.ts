import type { StateRecord } from "../../machine/offers.ts";
import { corrupt } from "../../storage/tables/codec.ts";
import type { Message, MessageName } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { isStorable, MAX_NAME_BYTES, type User } from "../store/access.ts";
import { AUTH_ENABLED, COMPACTION, type Compaction, leaseKey, ROLE, USER } from "../store/records.ts";
import { recordOf } from "../store/versions.ts";
import type { Entry } from "./bolt-format.ts";
import { type BoltReader, damaged } from "./bolt-reader.ts";
import { type Change, changeOf, FINISHED_COMPACTION, SCHEDULED_COMPACTION } from "./etcd-layout.ts";

/** Versions share a record until it has this many bytes, like those that a peer writes. */
const RECORD_BYTES = 1 << 10;

/**
 * Translates etcd's database into the records of a peer's store. Members and alarms belong to the old cluster, and are left out.
 * @throws RaftError `ERR_STORAGE_CORRUPT`
 */
export function* importedRecords(database: BoltReader): Generator<StateRecord> {
  const versions = database.bucket("key");
  const meta = database.bucket("meta");
  if (versions === undefined || meta === undefined) {
    throw corrupt('it is a database of bbolt, but not that of etcd 3: it lacks the bucket "key" or "meta"');
  }
  yield* compaction(meta);
  yield* auth(database);
  for (const [, value] of database.bucket("lease") ?? []) {
    const { ID, TTL } = parse("StoredLease", value);
    yield [leaseKey(ID), TTL];
  }
  yield* records(messagesOf(versions));
}

/** A compaction takes effect once it is scheduled. If etcd did not finish it, versions remain to be purged. */
function* compaction(meta: Iterable<Entry<Buffer>>): Generator<StateRecord> {
  let scheduled = -1;
  let finished = -1;
  for (const [key, value] of meta) {
    if (key.toString() === SCHEDULED_COMPACTION) scheduled = parseKey(value).revision;
    if (key.toString() === FINISHED_COMPACTION) finished = parseKey(value).revision;
  }
  const revision = Math.max(scheduled, finished);
  if (revision >= 0) yield [COMPACTION, { revision, from: revision > finished ? "" : undefined } satisfies Compaction];
}

function* auth(database: BoltReader): Generator<StateRecord> {
  for (const [key, value] of database.bucket("auth") ?? []) {
    if (key.toString() === "authEnabled" && value[0] === 1) yield [AUTH_ENABLED, true];
  }
  for (const [name, value] of database.bucket("authUsers") ?? []) {
    const { password, roles, options } = parse("StoredUser", value);
    const login = options?.no_password ? { password: "", noPassword: true as const } : { password };
    yield [nameKey(USER, name), { ...login, roles: [...roles].sort() } satisfies User];
  }
  for (const [name, value] of database.bucket("authRoles") ?? []) {
    yield [nameKey(ROLE, name), parse("StoredRole", value).keyPermission];
  }
}

function nameKey(prefix: string, bytes: Buffer): string {
  const name = bytes.toString();
  if (isStorable(name)) return prefix + name;
  throw corrupt(
    `the user or role "${name.slice(0, 40)}…" has a name of over ${MAX_NAME_BYTES} bytes; delete it in etcd first`,
  );
}

type Version = readonly [change: Change, message: Uint8Array];

function* messagesOf(versions: Iterable<Entry<Buffer>>): Generator<Version> {
  for (const [bytes, message] of versions) {
    // `etcdutl snapshot restore --bump-revision` writes an empty entry, and schedules a compaction that has its revision.
    if (message.length === 0) continue;
    const change = parseKey(bytes);
    const { key, mod_revision, version } = parse("KeyValue", message);
    if (change.isDeletion) yield [change, encode("KeyValue", { key, mod_revision: change.revision })];
    else if (mod_revision === change.revision && version > 0) yield [change, message];
    else throw damaged(`the entry of revision ${change.revision} has revision ${mod_revision} and version ${version}`);
  }
}

function* records(versions: Iterable<Version>): Generator<StateRecord> {
  let messages: Uint8Array[] = [];
  let bytes = 0;
  let key = "";
  const record = (): StateRecord => [
    key,
    messages.length === 1 ? messages[0] : [messages.map(({ length }) => length), Buffer.concat(messages)],
  ];
  for (const [{ revision, change }, message] of versions) {
    key = recordOf(revision, change);
    messages.push(message);
    bytes += message.length;
    if (bytes < RECORD_BYTES) continue;
    yield record();
    messages = [];
    bytes = 0;
  }
  if (messages.length > 0) yield record();
}

function parseKey(key: Buffer): Change {
  const change = changeOf(key);
  if (change === undefined) throw damaged(`0x${key.toString("hex", 0, 32)} is not a revision below 2^53`);
  return change;
}

function parse<Name extends MessageName>(name: Name, bytes: Uint8Array): Message<Name> {
  try {
    return decode(name, bytes);
  } catch {
    throw damaged(`an entry is not a valid ${name} message`);
  }
}
