import type { Member } from "../member/member.ts";
import type { Fields } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { UnaryMethods } from "../transport/call.ts";
import { ETCD_VERSION } from "./cluster.ts";
import { purge } from "./kv.ts";

/** The service Maintenance of a member. */
export function maintenanceService(member: Member): UnaryMethods {
  return {
    async Status(bytes) {
      const response = await member.query("Status", bytes, null, "local");
      const { leader, commitIndex, currentTerm, lastApplied } = await member.peer.status();
      const { dbSize } = decode("StatusResponse", response);
      const status = encode("StatusResponse", {
        version: ETCD_VERSION,
        dbSizeInUse: dbSize,
        leader: leader === undefined ? 0n : member.idOf(leader),
        raftIndex: commitIndex,
        raftTerm: currentTerm,
        raftAppliedIndex: lastApplied,
      });
      return Buffer.concat([response, status]);
    },
    async Alarm(bytes) {
      const { action, ...alarm } = decode("AlarmRequest", bytes);
      const { alarms } = member;
      const told = {
        GET: () => alarms.get(alarm.alarm),
        ACTIVATE: () => [alarms.activate(alarm)],
        DEACTIVATE: () => [alarms.deactivate(alarm) ?? []].flat(),
      }[action];
      return encode("AlarmResponse", { header: member.header(await member.revision()), alarms: told() });
    },
    /** Removes what was compacted. The stores use that space again, and do not become smaller. */
    async Defragment(_, user) {
      await purge(member, user);
      return encode("DefragmentResponse", { header: member.header(await member.revision()) });
    },
    async Hash(_, user) {
      const { hash, header } = await hashOf(member, 0, user);
      return encode("HashResponse", { header, hash });
    },
    async HashKV(bytes, user) {
      return encode("HashKVResponse", await hashOf(member, decode("HashKVRequest", bytes).revision, user));
    },
  };
}

/** With this no hash is 0, as which clients would take it for missing. */
const SEED = 1;

/** The hash of all versions up to a revision, as this member has them. 0: the present. */
async function hashOf(member: Member, given: number, user: string): Promise<Fields<"HashKVResponse">> {
  const present = await member.revision();
  const revision = given === 0 ? present : given;
  let compact_revision: number | undefined;
  let hash = SEED;
  let from = "";
  for (;;) {
    const request = encode("HashPartRequest", { revision, hash, from });
    const part = decode("HashPartResponse", await member.query("HashPart", request, user, "local"));
    if (from !== "" && part.compact_revision !== compact_revision) {
      // Versions that were counted may be gone.
      hash = SEED;
      from = "";
      continue;
    }
    compact_revision = part.compact_revision;
    hash = part.hash;
    from = part.next;
    if (from === "") return { header: member.header(present), hash, compact_revision, hash_revision: revision };
  }
}
