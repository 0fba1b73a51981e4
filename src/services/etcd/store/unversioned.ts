import type { Fields } from "../proto/messages.ts";
import type { User } from "./access.ts";
import { roleGet, roleList } from "./auth.ts";
import { USER } from "./records.ts";
import type { View } from "./view.ts";

/**
 * What a snapshot needs of the state that has no history. One query reads it all, so that it belongs to the query's
 * revision: a key whose lease were missing would never expire.
 */
export function unversioned(view: View): Fields<"UnversionedResponse"> {
  const { index, state } = view;
  const users = Array.from(state.entries({ prefix: USER }), ([key, user]) => {
    const { password, roles } = user as User;
    return { name: key.slice(USER.length), password, roles, options: { no_password: password === "" } };
  });
  const roles = (roleList(view).roles ?? []).map((role) => ({
    name: role,
    keyPermission: roleGet(view, { role }).perm,
  }));
  const leases = Array.from(index.leases.values(), ({ ID, TTL }) => ({ ID, TTL }));
  return { compacted: index.compacted, isAuthEnabled: index.isAuthEnabled, leases, users, roles };
}
