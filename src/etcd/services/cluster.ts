import { authorize } from "../auth/authorize.ts";
import type { Member } from "../member/member.ts";
import type { Fields } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import type { UnaryMethods } from "../transport/call.ts";

/** The etcd version reported to clients. Some use it to select features. */
export const ETCD_VERSION = "3.5.21";

/** A member's Cluster service. */
export function clusterService(member: Member, members: () => Fields<"Member">[]): UnaryMethods {
  return {
    async MemberList(_, user) {
      await authorize(member, user, "user", "local");
      return encode("MemberListResponse", { header: member.header(await member.revision()), members: members() });
    },
  };
}
