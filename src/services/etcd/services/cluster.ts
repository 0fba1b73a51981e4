import { addressOf } from "../addresses.ts";
import { authorize } from "../auth/authorize.ts";
import { refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import type { MemberCalls } from "../member/member-calls.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { UnaryMethods } from "../transport/call.ts";

/** The etcd version reported to clients. Some use it to select features. */
export const ETCD_VERSION = "3.5.21";

export function clusterService(member: Member, membership: MemberCalls): UnaryMethods {
  // The member may have removed itself, so the header must not need its peer.
  const listing = () => ({ header: member.header(), members: membership.list() });
  return {
    async MemberList(_, user) {
      await authorize(member, user, "user", "local");
      const header = member.header(await member.revision());
      return encode("MemberListResponse", { header, members: membership.list() });
    },
    async MemberAdd(bytes, user) {
      const { peerURLs, isLearner } = decode("MemberAddRequest", bytes);
      if (peerURLs.length === 0 || !peerURLs.every(addressOf)) throw refusal("memberBadUrls");
      await authorize(member, user, "root");
      const added = await membership.add(peerURLs, isLearner);
      return encode("MemberAddResponse", { ...listing(), member: added });
    },
    async MemberPromote(bytes, user) {
      await authorize(member, user, "root");
      await membership.promote(decode("MemberPromoteRequest", bytes).ID);
      return encode("MemberPromoteResponse", listing());
    },
    async MemberRemove(bytes, user) {
      await authorize(member, user, "root");
      await membership.remove(decode("MemberRemoveRequest", bytes).ID, member);
      return encode("MemberRemoveResponse", listing());
    },
  };
}
