import { refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { decode } from "../proto/protobuf.ts";
import type { Method, UnaryMethod } from "../transport/call.ts";

// As in etcd, a learner serves only its status, serializable ranges and snapshots. Clients then try another member.

/** Makes a unary method refuse what a learner does not serve. @param name such as "KV/Range". */
export function guardUnary(member: Member, name: string, method: UnaryMethod): UnaryMethod {
  if (name === "Maintenance/Status") return method;
  return (request, user, client) => {
    const isRefused = member.isLearner && !(name === "KV/Range" && decode("RangeRequest", request).serializable);
    return isRefused ? Promise.reject(refusal("notForLearner")) : method(request, user, client);
  };
}

/** Like {@link guardUnary}, for a streaming method. */
export function guardStream(member: Member, name: string, method: Method): Method {
  if (name === "Maintenance/Snapshot") return method;
  return (call) => {
    if (!member.isLearner) return method(call);
    call.end(refusal("notForLearner"));
    return { onMessage: () => {} };
  };
}
