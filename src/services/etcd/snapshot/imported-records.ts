import { RaftError } from "../../../base/errors/errors.ts";
import type { StateRecord } from "../../../machine/offers.ts";
import { corrupt } from "../../../storage/tables/codec.ts";
import type { Message, MessageName } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { isStorable, MAX_NAME_BYTES, type User } from "../store/access.ts";
import { AUTH_ENABLED, COMPACTION, type Compaction, leaseKey, ROLE, USER } from "../store/records.ts";
import { recordOf } from "../store/versions.ts";
import type { Entry } from "./bolt-format.ts";
import { type BoltReader, damaged } from "./bolt-reader.ts";
import { AUTH_WAS_ENABLED, type Change, changeOf, FINISHED_COMPACTION, SCHEDULED_COMPACTION } from "./etcd-layout.ts";

/** Versions share a record until it has this many bytes, like those that a peer writes. */
const RECORD_BYTES = 1 << 10;

/** What an import has found. */
export interface Imported {
  readonly isAuthEnabled: boolean;
  /** Names the keys whose lease is missing, if there are any. They are imported, and never expire. */
  readonly warning: RaftError | undefined;
}

/** How many of those keys the warning quotes. */
const QUOTED_KEYS = 3;

/**
 * Translates etcd's database into the records of a peer's store. Members and alarms belong to the old cluster, and are left out.
 * @param onImported called after the last record.
 * @throws RaftError `ERR_STORAGE_CORRUPT`
 */
export function* importedRecords(
  database: BoltReader,
  onImported?: (imported: Imported) => void,
): Generator<StateRecord> {
  const versions = database.bucket("key");
  const meta = database.bucket("meta");
  if (versions === undefined || meta === undefined) {
    throw corrupt('it is a database of bbolt, but not that of etcd 3: it lacks the bucket "key" or "meta"');
  }
  yield* compaction(meta);
  const isAuthEnabled = hasAuth(database);
  if (isAuthEnabled) yield [AUTH_ENABLED, true];
  yield* accounts(database);
  const leases = new Set([0n]);
  for (const [, value] of database.bucket("lease") ?? []) {
    const { ID, TTL } = parse("StoredLease", value);
    leases.add(ID);
    yield [leaseKey(ID), TTL];
  }
  /** The keys whose latest version so far has a lease that is missing. */
  const orphans = new Set<string>();
  yield* records(
    messagesOf(versions, ({ key, lease }) => (leases.has(lease) ? orphans.delete(key) : orphans.add(key))),
  );
  onImported?.({ isAuthEnabled, warning: orphans.size === 0 ? undefined : missingLeases([...orphans]) });
}

function missingLeases(keys: readonly string[]): RaftError {
  const quoted = keys.slice(0, QUOTED_KEYS).map((key) => JSON.stringify(Buffer.from(key, "latin1").toString()));
  const which = `${keys.length} of its keys, such as ${quoted.join(", ")}`;
  const advice = "They are imported, and never expire: delete those that should";
  return new RaftError("ERR_ETCD_SNAPSHOT", `the snapshot lacks the lease of ${which}. ${advice}`);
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

function hasAuth(database: BoltReader): boolean {
  const flags = new Map(Array.from(database.bucket("auth") ?? [], ([key, value]) => [key.toString(), value[0] === 1]));
  const [member] = database.bucket("members") ?? [];
  return flags.get("authEnabled") === true || (flags.get(AUTH_WAS_ENABLED) === true && member === undefined);
}

function* accounts(database: BoltReader): Generator<StateRecord> {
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

function* messagesOf(versions: Iterable<Entry<Buffer>>, visit: (kv: Message<"KeyValue">) => void): Generator<Version> {
  for (const [bytes, message] of versions) {
    // `etcdutl snapshot restore --bump-revision` writes an empty entry, and schedules a compaction that has its revision.
    if (message.length === 0) continue;
    const change = parseKey(bytes);
    const kv = parse("KeyValue", message);
    const { key, mod_revision, version } = kv;
    visit(kv);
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
