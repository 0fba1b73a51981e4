import { authorize } from "../auth/authorize.ts";
import { EtcdError, refusal } from "../errors.ts";
import type { Alarms } from "../member/alarms.ts";
import type { Member } from "../member/member.ts";
import type { MemberCalls } from "../member/member-calls.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Client, UnaryMethods } from "../transport/call.ts";
import { ETCD_VERSION } from "./cluster.ts";

/** One page. `etcdctl endpoint status` divides by the size. */
const MIN_DB_BYTES = 4_096;

export function maintenanceService(member: Member, membership: MemberCalls): UnaryMethods {
  return {
    async Status(bytes, user) {
      const response = await member.query("Status", bytes, user, "local");
      const { leader, commitIndex, currentTerm, lastApplied } = await member.peer.status();
      const dbSize = Math.max(decode("StatusResponse", response).dbSize, MIN_DB_BYTES);
      // A field appended to an encoded message replaces the earlier one.
      const status = encode("StatusResponse", {
        version: ETCD_VERSION,
        dbSize,
        dbSizeInUse: dbSize,
        leader: leader === undefined ? 0n : member.idOf(leader),
        raftIndex: commitIndex,
        raftTerm: currentTerm,
        raftAppliedIndex: lastApplied,
        isLearner: member.isLearner,
        errors: member.alarms.get("NONE").map(({ memberID, alarm }) => `memberID:${memberID} alarm:${alarm} `),
      });
      return Buffer.concat([response, status]);
    },
    async MoveLeader(bytes, user) {
      await authorize(member, user, "root", "local");
      if ((await member.peer.status()).role !== "leader") throw refusal("notLeader");
      await membership.moveLeader(decode("MoveLeaderRequest", bytes).targetID);
      return encode("MoveLeaderResponse", { header: member.header() });
    },
    async Alarm(bytes, user) {
      const request = decode("AlarmRequest", bytes);
      if (request.action === "GET") await authorize(member, user, "user", "local");
      else await authorize(member, user, "root");
      const header = member.header(await member.revision());
      return encode("AlarmResponse", { header, alarms: runAlarm(member.alarms, request) });
    },
    /** Purges compacted versions. The stores reuse the space, but do not shrink. */
    async Defragment(_, user) {
      await authorize(member, user, "root");
      await member.compactor.purge((await member.revisions()).compacted);
      return encode("DefragmentResponse", { header: member.header(await member.revision()) });
    },
    async Hash(_, user, client) {
      const { hash, header } = await hashOf(member, 0, user, client);
      return encode("HashResponse", { header, hash });
    },
    async HashKV(bytes, user, client) {
      return encode("HashKVResponse", await hashOf(member, decode("HashKVRequest", bytes).revision, user, client));
    },
  };
}

/** @returns the alarms that the request has listed, raised or disarmed. @throws EtcdError for an unknown action or type. */
function runAlarm(alarms: Alarms, { action, ...alarm }: Message<"AlarmRequest">): Message<"AlarmMember">[] {
  switch (action) {
    case "GET":
      return alarms.get(alarm.alarm);
    case "ACTIVATE":
      return [alarms.activate(alarm) ?? []].flat();
    case "DEACTIVATE":
      return [alarms.deactivate(alarm) ?? []].flat();
    default:
      throw new EtcdError("INVALID_ARGUMENT", `unknown alarm action ${action}: use GET, ACTIVATE or DEACTIVATE`);
  }
}

/** Keeps the hash of an empty store from being 0, which clients would treat as missing. */
const SEED = 1;

/** The hash of this member's versions up to a revision; 0 means the current revision. */
async function hashOf(
  member: Member,
  requested: number,
  user: string,
  client: Client,
): Promise<Fields<"HashKVResponse">> {
  await authorize(member, user, "root", "local");
  const { current, compacted, touch, release } = await member.holdHistory(client.signal);
  try {
    const revision = requested === 0 ? current : requested;
    if (revision > current) throw refusal("futureRevision");
    if (revision > 0 && revision < compacted) throw refusal("compacted");
    let part = { hash: SEED, next: "" };
    do {
      if (client.isGone) throw refusal("canceled");
      const request = encode("HashPartRequest", { revision, compacted, hash: part.hash, from: part.next });
      part = decode("HashPartResponse", await member.query("HashPart", request, null, "local"));
      touch();
    } while (part.next !== "");
    return { header: member.header(current), hash: part.hash, compact_revision: compacted, hash_revision: revision };
  } finally {
    release();
  }
}
