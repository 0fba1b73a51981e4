import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { compareBytes } from "../../../base/bytes/bytes.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { authorize } from "../auth/authorize.ts";
import type { Tokens } from "../auth/tokens.ts";
import { EtcdError, errorOf } from "../errors.ts";
import type { Member } from "../member/member.ts";
import type { Message } from "../proto/messages.ts";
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
  const { current: revision, compacted, touch, release, ...state } = await member.holdState(signal);
  checkPasswords(member, state);

  async function* versions(): AsyncGenerator<Entry> {
    let last = 0;
    let change = 0;
    for (let from: string | undefined; from !== "";) {
      signal.throwIfAborted();
      const request = encode("VersionsPartRequest", { revision, compacted, from: from ?? "" });
      const response = await member.query("VersionsPart", request, null, "local");
      const part: Message<"VersionsPartResponse"> = decode("VersionsPartResponse", response);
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

  const leases = state.leases.map((lease): Entry => [number(lease.ID), encode("StoredLease", lease)]);
  const roles = state.roles.map((role): Entry => [Buffer.from(role.name), encode("StoredRole", role)]);
  const users = state.users.map((user): Entry => [Buffer.from(user.name), encode("StoredUser", user)]);
  await database.bucket("alarm", []);
  await database.bucket("auth", [
    [Buffer.from("authEnabled"), Buffer.of(state.isAuthEnabled ? 1 : 0)],
    [Buffer.from("authRevision"), number(1n)],
  ]);
  await database.bucket("authRoles", byKey(roles));
  await database.bucket("authUsers", byKey(users));
  await database.bucket("cluster", []);
  await database.bucket("key", versions());
  release();
  await database.bucket("lease", byKey(leases));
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

/**
 * etcd cannot verify the scrypt hashes of earlier versions. Root can set the others' passwords again there.
 * @throws EtcdError if root would be locked out.
 */
function checkPasswords(member: Member, state: Pick<Message<"UnversionedResponse">, "users" | "isAuthEnabled">): void {
  const names = state.users.filter(({ password }) => password !== "" && !BCRYPT.test(password)).map(({ name }) => name);
  const problem = (name: string) =>
    `etcd cannot verify the password of ${name}, which an earlier version of flotilla has hashed. ` +
    `Set it again with \`etcdctl user passwd ${name}\`, which may be the same password, and repeat the snapshot`;
  if (state.isAuthEnabled && names.includes(ROOT)) throw new EtcdError("FAILED_PRECONDITION", problem(ROOT));
  const [first] = names;
  if (first === undefined) return;
  const others = names.length > 1 ? `. ${names.length} users have such a password` : "";
  member.warn(new RaftError("ERR_ETCD_SNAPSHOT", problem(first) + others));
}

function byKey(entries: Entry[]): Entry[] {
  return entries.sort(([one], [other]) => compareBytes(one, other));
}

function number(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}
