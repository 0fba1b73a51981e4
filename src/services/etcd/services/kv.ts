import { authorize } from "../auth/authorize.ts";
import type { Member } from "../member/member.ts";
import { decode } from "../proto/protobuf.ts";
import { checkKey, checkPutRequest, checkRangeRequest, checkTxnRequest } from "../store/requests.ts";
import { isReadOnly } from "../store/txn.ts";
import type { Client, Outgoing, UnaryMethods } from "../transport/call.ts";

/** A larger transaction takes milliseconds to validate, so the client must authenticate first. */
const LARGE_TXN_BYTES = 64 << 10;

export function kvService(member: Member) {
  return {
    Range(request, user, client) {
      member.alarms.checkCorruption();
      const range = decode("RangeRequest", request);
      checkRangeRequest(range);
      const keysRequest = { request, user, client, hasRanges: range.range_end !== "" };
      return member.read("Range", keysRequest, range.serializable ? "local" : "linearizable");
    },
    Put(request, user, client) {
      member.alarms.checkCorruption();
      const put = decode("PutRequest", request);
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
      if (request.length < LARGE_TXN_BYTES) return txn(member, request, user, client);
      return authorize(member, user, "user", "local").then(() => txn(member, request, user, client));
    },
    async Compact(request, user) {
      await authorize(member, user, "root");
      const { revision, physical } = decode("CompactionRequest", request);
      const response = await member.propose("Compact", request, user);
      const purged = member.compactor.purge(revision);
      if (physical) await purged;
      else purged.catch(() => {});
      return response;
    },
  } satisfies UnaryMethods;
}

function txn(member: Member, request: Uint8Array, user: string, client: Client): Promise<Outgoing> {
  const decoded = decode("TxnRequest", request);
  const { hasPuts, hasRanges } = checkTxnRequest(decoded, member.limits.maxTxnOps);
  const keysRequest = { request, user, client, hasRanges };
  if (hasPuts) return member.withSpace(request, () => member.write("Txn", keysRequest));
  if (!isReadOnly(decoded)) return member.write("Txn", keysRequest);
  const isLocal = [...decoded.success, ...decoded.failure].every(({ request_range }) => request_range?.serializable);
  return member.read("Txn", keysRequest, isLocal ? "local" : "linearizable");
}
