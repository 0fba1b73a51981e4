import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { compareBytes } from "../../base/bytes.ts";
import type { Consistency } from "../../client/protocol.ts";
import { authorize } from "../auth/authorize.ts";
import type { Tokens } from "../auth/tokens.ts";
import { errorOf } from "../errors.ts";
import type { EtcdQuery } from "../machine.ts";
import type { Member } from "../member/member.ts";
import { type Fields, METHODS, type Message, type RequestOf, type ResponseOf } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { Semaphore } from "../semaphore.ts";
import { ROOT } from "../store/access.ts";
import type { Method } from "../transport/call.ts";
import type { Entry } from "./bolt-format.ts";
import { BoltWriter } from "./bolt-writer.ts";
import { FINISHED_COMPACTION, revisionKey, SCHEDULED_COMPACTION } from "./etcd-layout.ts";
import { withTemporaryFile } from "./temporary-file.ts";

/* Snapshots in etcd's own storage format, from which `etcdutl snapshot restore` can create an etcd cluster. */

/** The size of the chunks sent to a client, in bytes. */
const BLOB_BYTES = 64 << 10;
/** How many leases are requested at a time. */
const LEASES = 1_000;
/**
 * How many snapshots a member writes or sends at a time. Each needs a temporary file as large as the store. Further
 * calls wait.
 */
const MAX_SNAPSHOTS = 2;
/** The prefix of a bcrypt hash, the only kind that etcd can verify. */
const BCRYPT = /^\$2[a-z]?\$/;

/** The Snapshot method: sends the database, followed by its SHA-256. */
export function snapshotMethod(member: Member, tokens: Tokens): Method {
  const slots = new Semaphore(MAX_SNAPSHOTS);
  return (call) => {
    const closed = new AbortController();
    const { signal } = closed;
    const send = async (blob: Uint8Array, remaining_bytes: number) => {
      while (call.isCongested) await call.drained();
      signal.throwIfAborted();
      call.send(encode("SnapshotResponse", { header: member.header(), remaining_bytes, blob }));
    };
    const serve = async (file: FileHandle) => {
      const size = await write(member, new BoltWriter(file), signal);
      const hash = createHash("sha256");
      for (let at = 0; at < size; at += BLOB_BYTES) {
        const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(BLOB_BYTES), 0, BLOB_BYTES, at);
        const blob = buffer.subarray(0, bytesRead);
        hash.update(blob);
        await send(blob, size - at - bytesRead);
      }
      await send(hash.digest(), 0);
    };
    return {
      onMessage() {
        return authorize(member, tokens.userOf(call.headers, call.commonName), "root")
          .then(() => slots.run(signal, () => withTemporaryFile(serve)))
          .then(
            () => call.end(),
            (error: unknown) => call.end(errorOf(error)),
          );
      },
      onClose() {
        closed.abort();
      },
    };
  };
}

/** Writes a member's entire state. @returns the size. */
async function write(member: Member, database: BoltWriter, signal: AbortSignal): Promise<number> {
  const query = async <Name extends EtcdQuery[0]>(
    name: Name,
    request: Fields<RequestOf<Name>>,
    consistency: Consistency = "linearizable",
  ): Promise<Message<ResponseOf<Name>>> => {
    signal.throwIfAborted();
    const [requestType, responseType] = METHODS[name];
    const bytes = await member.query(name, encode<RequestOf<Name>>(requestType, request), null, consistency);
    return decode<ResponseOf<Name>>(responseType, bytes);
  };
  /** The TTL of each lease. */
  const granted = new Map<bigint, number>();
  const readLeases = async () => {
    const unknown = (await query("LeaseLeases", {})).leases.filter(({ ID }) => !granted.has(ID));
    for (let at = 0; at < unknown.length; at += LEASES) {
      const found = await Promise.all(unknown.slice(at, at + LEASES).map(({ ID }) => query("LeaseTimeToLive", { ID })));
      for (const { ID, TTL, grantedTTL } of found) if (TTL >= 0) granted.set(ID, grantedTTL);
    }
  };
  // Leases have no history, and a key whose lease is missing would never expire. So they are read just before and after the revision.
  await readLeases();
  const { current: revision, compacted, touch, release } = await member.holdHistory(signal);
  await readLeases();

  async function* versions(): AsyncGenerator<Entry> {
    let last = 0;
    let change = 0;
    for (let from: string | undefined; from !== ""; ) {
      const request = { revision, compacted, from: from ?? "" };
      const part: Message<"VersionsPartResponse"> = await query("VersionsPart", request, "local");
      touch();
      for (const kv of part.kvs) {
        const { mod_revision, version } = decode("KeyValue", kv);
        change = mod_revision === last ? change + 1 : 0;
        last = mod_revision;
        yield [revisionKey({ revision: mod_revision, change, isDeletion: version === 0 }), kv];
      }
      from = part.next;
    }
  }

  function* leases(): Generator<Entry> {
    for (const [ID, TTL] of [...granted].sort(([one], [other]) => (one < other ? -1 : 1))) {
      yield [number(ID), encode("StoredLease", { ID, TTL })];
    }
  }

  const names = async (method: "UserList" | "RoleList") => {
    const all = method === "UserList" ? (await query(method, {})).users : (await query("RoleList", {})).roles;
    return all.map((name) => [name, Buffer.from(name)] as const).sort(([, one], [, other]) => compareBytes(one, other));
  };

  async function* roles(): AsyncGenerator<Entry> {
    for (const [role, name] of await names("RoleList")) {
      const { perm } = await query("RoleGet", { role });
      yield [name, encode("StoredRole", { name: role, keyPermission: perm })];
    }
  }

  const passwordOf = async (name: string) => (await query("UserPassword", { name })).token;

  async function* users(): AsyncGenerator<Entry> {
    for (const [name, bytes] of await names("UserList")) {
      const { roles } = await query("UserGet", { name });
      const password = await passwordOf(name);
      yield [bytes, encode("StoredUser", { name, password, roles, options: { no_password: password === "" } })];
    }
  }

  // If etcd cannot verify root's password, root would be locked out after a restore.
  const isAuthEnabled = (await query("AuthStatus", {})).enabled && BCRYPT.test(await passwordOf(ROOT));
  await database.bucket("alarm", []);
  await database.bucket("auth", [
    [Buffer.from("authEnabled"), Buffer.of(isAuthEnabled ? 1 : 0)],
    [Buffer.from("authRevision"), number(1n)],
  ]);
  await database.bucket("authRoles", roles());
  await database.bucket("authUsers", users());
  await database.bucket("cluster", []);
  await database.bucket("key", versions());
  release();
  await database.bucket("lease", leases());
  await database.bucket("members", []);
  await database.bucket("members_removed", []);
  const compactions = compacted > 0 ? [FINISHED_COMPACTION, SCHEDULED_COMPACTION] : [];
  await database.bucket("meta", [
    [Buffer.from("consistent_index"), number(1n)],
    ...compactions.map(
      (name): Entry => [Buffer.from(name), revisionKey({ revision: compacted, change: 0, isDeletion: false })],
    ),
  ]);
  return database.end();
}

function number(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}
