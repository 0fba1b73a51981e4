import type { Consistency } from "../../../cluster/client/protocol.ts";
import type { Member } from "../member/member.ts";
import { encode } from "../proto/protobuf.ts";

/**
 * Checks a permission before a request is proposed or expensive work begins. Always passes while auth is disabled.
 * @param needed "root": a user with the root role. "user": any valid token or client certificate.
 * @param consistency "local" works without a leader, but may miss the latest changes to users and roles.
 * @throws an error that `errorOf` converts to etcd's.
 */
export async function authorize(
  member: Member,
  user: string,
  needed: "root" | "user",
  consistency: Consistency = "linearizable",
): Promise<void> {
  await member.query("Authorize", encode("AuthorizeRequest", { root: needed === "root" }), user, consistency);
}
