import { createHash } from "node:crypto";
import { type FileHandle, mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Consistency } from "../../actors/shared/protocol.ts";
import { authorize } from "../auth/authorize.ts";
import type { Tokens } from "../auth/tokens.ts";
import { errorOf, refusal } from "../errors.ts";
import type { EtcdQuery } from "../machine.ts";
import type { Member } from "../member/member.ts";
import { type Fields, METHODS, type Message, type RequestOf, type ResponseOf } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Method } from "../transport/call.ts";
import { BoltWriter, type Entry } from "./bolt-writer.ts";

/* Snapshots in the format of etcd's own store, with which `etcdctl snapshot restore` begins a cluster of etcd. */

/** The size of the pieces that a client is sent, in bytes. */
const BLOB_BYTES = 64 << 10;
/** How many leases are asked for at a time. */
const LEASES = 1_000;

/** The method Snapshot: sends the database, and then its hash by SHA-256. */
export function snapshotMethod(member: Member, tokens: Tokens): Method {
  return (call) => {
    let isClosed = false;
    const send = async (blob: Uint8Array, remaining_bytes: number) => {
      while (call.isCongested) await call.drained();
      call.send(encode("SnapshotResponse", { header: member.header(), remaining_bytes, blob }));
    };
    const serve = async (file: FileHandle) => {
      const user = tokens.userOf(call.headers, call.commonName);
      const size = await writeWhole(member, user, file);
      const hash = createHash("sha256");
      for (let at = 0; at < size && !isClosed; at += BLOB_BYTES) {
        const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(BLOB_BYTES), 0, BLOB_BYTES, at);
        const blob = buffer.subarray(0, bytesRead);
        hash.update(blob);
        await send(blob, size - at - bytesRead);
      }
      await send(hash.digest(), 0);
    };
    return {
      onMessage() {
        authorize(member, tokens.userOf(call.headers, call.commonName), "root")
          .then(() => inTemporaryFile(serve))
          .then(
            () => call.end(),
            (error: unknown) => call.end(errorOf(error)),
          );
      },
      onClose() {
        isClosed = true;
      },
    };
  };
}

async function inTemporaryFile(use: (file: FileHandle) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-etcd-"));
  try {
    const file = await open(join(folder, "db"), "w+");
    await use(file).finally(() => file.close());
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** Writes a snapshot, and begins anew when the history was compacted meanwhile. @returns the size. */
async function writeWhole(member: Member, user: string, file: FileHandle): Promise<number> {
  for (;;) {
    try {
      return await write(member, user, new BoltWriter(file));
    } catch (error) {
      if (errorOf(error).message !== refusal("compacted").message) throw error;
      await file.truncate(0);
    }
  }
}

/** Writes everything that a member has. @returns the size. @throws EtcdError also when the history was compacted meanwhile. */
async function write(member: Member, user: string, database: BoltWriter): Promise<number> {
  const ask = async <Name extends EtcdQuery[0]>(
    name: Name,
    request: Fields<RequestOf<Name>>,
    asker: string | null = null,
    consistency: Consistency = "linearizable",
  ): Promise<Message<ResponseOf<Name>>> => {
    const [requestType, responseType] = METHODS[name];
    const bytes = await member.query(name, encode<RequestOf<Name>>(requestType, request), asker, consistency);
    return decode<ResponseOf<Name>>(responseType, bytes);
  };
  const revision = (await ask("Status", {})).header?.revision ?? 0;
  let compacted = 0;

  async function* versions(): AsyncGenerator<Entry> {
    let last = 0;
    let change = 0;
    for (let from: string | undefined; from !== ""; ) {
      const part: Message<"VersionsPartResponse"> = await ask(
        "VersionsPart",
        { revision, from: from ?? "" },
        user,
        "local",
      );
      if (from !== undefined && part.compact_revision !== compacted) throw refusal("compacted");
      compacted = part.compact_revision;
      for (const kv of part.kvs) {
        const { mod_revision, version } = decode("KeyValue", kv);
        change = mod_revision === last ? change + 1 : 0;
        last = mod_revision;
        yield [keyOf(mod_revision, change, version === 0), kv];
      }
      from = part.next;
    }
  }

  async function* leases(): AsyncGenerator<Entry> {
    const { leases: all } = await ask("LeaseLeases", {});
    const ids = all.map(({ ID }) => ID).sort((one, other) => (one < other ? -1 : 1));
    for (let at = 0; at < ids.length; at += LEASES) {
      const found = await Promise.all(ids.slice(at, at + LEASES).map((ID) => ask("LeaseTimeToLive", { ID })));
      for (const { ID, TTL, grantedTTL } of found) {
        if (TTL >= 0) yield [number(ID), encode("StoredLease", { ID, TTL: grantedTTL })];
      }
    }
  }

  const names = async (method: "UserList" | "RoleList") => {
    const all = method === "UserList" ? (await ask(method, {})).users : (await ask("RoleList", {})).roles;
    return all
      .map((name) => [name, Buffer.from(name)] as const)
      .sort(([, one], [, other]) => Buffer.compare(one, other));
  };

  await database.bucket("alarm", []);
  // Only the members here can check the passwords.
  await database.bucket("auth", [
    [Buffer.from("authEnabled"), Buffer.of(0)],
    [Buffer.from("authRevision"), number(1n)],
  ]);
  const roles: Entry[] = [];
  for (const [role, name] of await names("RoleList")) {
    const { perm } = await ask("RoleGet", { role });
    roles.push([name, encode("StoredRole", { name: role, keyPermission: perm })]);
  }
  await database.bucket("authRoles", roles);
  const users: Entry[] = [];
  for (const [name, bytes] of await names("UserList")) {
    users.push([bytes, encode("StoredUser", { name, roles: (await ask("UserGet", { name })).roles })]);
  }
  await database.bucket("authUsers", users);
  await database.bucket("cluster", []);
  await database.bucket("key", versions());
  await database.bucket("lease", leases());
  await database.bucket("members", []);
  await database.bucket("members_removed", []);
  const compactions = compacted > 0 ? ["finishedCompactRev", "scheduledCompactRev"] : [];
  await database.bucket("meta", [
    [Buffer.from("consistent_index"), number(1n)],
    ...compactions.map((name): Entry => [Buffer.from(name), keyOf(compacted, 0, false)]),
  ]);
  return database.end();
}

function number(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}

/** The key that etcd has for a version: its revision and its place among the changes of that, and a mark for deletions. */
function keyOf(revision: number, change: number, isDeletion: boolean): Buffer {
  const parts = [number(BigInt(revision)), Buffer.from("_"), number(BigInt(change))];
  return Buffer.concat(isDeletion ? [...parts, Buffer.from("t")] : parts);
}
