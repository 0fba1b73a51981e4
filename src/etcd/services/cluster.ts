import { authorize } from "../auth/authorize.ts";
import type { Member } from "../member/member.ts";
import type { Fields } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import type { UnaryMethods } from "../transport/call.ts";

/** The version of etcd that clients are told. Some choose by it what they use. */
export const ETCD_VERSION = "3.5.21";

/** The service Cluster of a member. */
export function clusterService(member: Member, members: () => Fields<"Member">[]): UnaryMethods {
  return {
    async MemberList(_, user) {
      await authorize(member, user, "user", "local");
      return encode("MemberListResponse", { header: member.header(await member.revision()), members: members() });
    },
  };
}
