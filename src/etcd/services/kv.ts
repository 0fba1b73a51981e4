import { authorize } from "../auth/authorize.ts";
import type { Requester } from "../machine.ts";
import type { Member } from "../member/member.ts";
import { decodePut } from "../proto/frequent-messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { checkKey, checkPutRequest, checkRangeRequest, checkTxnRequest } from "../store/requests.ts";
import { isReadOnly } from "../store/txn.ts";
import type { UnaryMethods } from "../transport/call.ts";

/** The service KV of a member. */
export function kvService(member: Member) {
  return {
    Range(request, user, client) {
      member.alarms.checkCorruption();
      const range = decode("RangeRequest", request);
      checkRangeRequest(range);
      const asked = { request, user, client, hasRanges: range.range_end !== "" };
      return member.read("Range", asked, range.serializable ? "local" : "linearizable");
    },
    Put(request, user, client) {
      member.alarms.checkCorruption();
      const put = decodePut(request);
      checkPutRequest(put);
      if (!put.prev_kv) return member.put("Put", request, user);
      return member.withSpace(request, () => member.write("Put", { request, user, client, hasRanges: false }));
    },
    DeleteRange(request, user, client) {
      member.alarms.checkCorruption();
      const range = decode("DeleteRangeRequest", request);
      checkKey(range);
      return member.write("DeleteRange", { request, user, client, hasRanges: range.range_end !== "" });
    },
    Txn(request, user, client) {
      member.alarms.checkCorruption();
      const txn = decode("TxnRequest", request);
      const { hasPuts, hasRanges } = checkTxnRequest(txn, member.limits.maxTxnOps);
      const asked = { request, user, client, hasRanges };
      if (hasPuts) return member.withSpace(request, () => member.write("Txn", asked));
      if (!isReadOnly(txn)) return member.write("Txn", asked);
      const isLocal = [...txn.success, ...txn.failure].every(({ request_range }) => request_range?.serializable);
      return member.read("Txn", asked, isLocal ? "local" : "linearizable");
    },
    async Compact(request, user) {
      await authorize(member, user, "root");
      const { revision, physical } = decode("CompactionRequest", request);
      const response = await member.propose("Compact", request, user);
      const purged = member.purger.purge(member, revision);
      if (physical) await purged;
      else purged.catch(() => {});
      return response;
    },
  } satisfies UnaryMethods;
}

/** Compacts the history up to a revision, as a client would, and removes it. @throws EtcdError */
export async function compactTo(member: Member, revision: number): Promise<void> {
  await member.propose("Compact", encode("CompactionRequest", { revision }), null);
  await member.purger.purge(member, revision);
}

/** Removes what was compacted. */
export async function purge(member: Member, _user: Requester = null): Promise<void> {
  await member.purger.purge(member, (await member.revisions()).compacted);
}
