import type { Requester } from "../machine.ts";
import type { Member } from "../member/member.ts";
import { decodePut } from "../proto/frequent-messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { checkKey, checkPutRequest, checkTxnRequest } from "../store/requests.ts";
import { isReadOnly } from "../store/txn.ts";
import type { UnaryMethods } from "../transport/call.ts";

/** The service KV of a member. */
export function kvService(member: Member) {
  return {
    Range(bytes, user) {
      member.alarms.checkCorruption();
      const request = decode("RangeRequest", bytes);
      checkKey(request);
      return member.query("Range", bytes, user, request.serializable ? "local" : "linearizable");
    },
    Put(bytes, user) {
      member.alarms.checkCorruption();
      checkPutRequest(decodePut(bytes));
      return member.put("Put", bytes, user);
    },
    DeleteRange(bytes, user) {
      member.alarms.checkCorruption();
      checkKey(decode("DeleteRangeRequest", bytes));
      return member.propose("DeleteRange", bytes, user);
    },
    Txn(bytes, user) {
      member.alarms.checkCorruption();
      const request = decode("TxnRequest", bytes);
      if (checkTxnRequest(request, member.limits.maxTxnOps)) return member.put("Txn", bytes, user);
      if (!isReadOnly(request)) return member.propose("Txn", bytes, user);
      const isLocal = [...request.success, ...request.failure].every(
        ({ request_range }) => request_range?.serializable,
      );
      return member.query("Txn", bytes, user, isLocal ? "local" : "linearizable");
    },
    async Compact(bytes, user) {
      const response = await member.propose("Compact", bytes, user);
      const purged = purge(member);
      if (decode("CompactionRequest", bytes).physical) await purged;
      else purged.catch(() => {});
      return response;
    },
  } satisfies UnaryMethods;
}

/** Compacts the history up to a revision, as a client would, and removes it. @throws EtcdError */
export async function compactTo(member: Member, revision: number): Promise<void> {
  await member.propose("Compact", encode("CompactionRequest", { revision }), null);
  await purge(member);
}

/** Removes what was compacted, step by step, with other requests in between. */
export async function purge(member: Member, user: Requester = null): Promise<void> {
  while (decode("PurgeResponse", await member.propose("Purge", new Uint8Array(), user)).more);
}
