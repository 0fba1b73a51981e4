import type { Consistency } from "../../actors/shared/protocol.ts";
import type { Member } from "../member/member.ts";
import { encode } from "../proto/protobuf.ts";

/**
 * Checks a permission before a request is proposed or costly work begins. Everybody passes while auth is disabled.
 * @param needed "root": a user with the role root. "user": any valid token or client certificate.
 * @param consistency "local" works without a leader, and may miss the latest changes of users and roles.
 * @throws what `errorOf` turns into etcd's refusal.
 */
export async function authorize(
  member: Member,
  user: string,
  needed: "root" | "user",
  consistency: Consistency = "linearizable",
): Promise<void> {
  await member.query("Authorize", encode("AuthorizeRequest", { root: needed === "root" }), user, consistency);
}
