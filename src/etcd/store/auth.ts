import type { StateReader } from "../../machine/state-machine.ts";
import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { type Permission, ROOT, readRole, readUser, type User } from "./access.ts";
import { AUTH_ENABLED, ROLE, USER } from "./records.ts";
import type { Transaction } from "./transaction.ts";
import type { View } from "./view.ts";

/* The requests of etcd's service Auth. Passwords come as hashes, which the member has made. */

export function authEnable({ index, state }: Transaction): Fields<"AuthEnableResponse"> {
  const root = readUser(state, ROOT);
  if (root === undefined) throw refusal("rootUserNotExist");
  if (!root.roles.includes(ROOT)) throw refusal("rootRoleNotExist");
  state.put(AUTH_ENABLED, true);
  index.isAuthEnabled = true;
  return {};
}

export function authDisable({ index, state }: Transaction): Fields<"AuthDisableResponse"> {
  state.delete(AUTH_ENABLED);
  index.isAuthEnabled = false;
  return {};
}

/** Returns the stored hash of the user's password as the token. Only members ask for it, to check the password that a client has sent. */
export function authenticate(
  { index, state }: View,
  { name }: Message<"AuthenticateRequest">,
): Fields<"AuthenticateResponse"> {
  if (!index.isAuthEnabled) throw refusal("authNotEnabled");
  const token = readUser(state, name)?.password ?? "";
  if (token === "") throw refusal("authFailed");
  return { token };
}

export function userAdd(
  { state }: Transaction,
  { name, hashedPassword }: Message<"AuthUserAddRequest">,
): Fields<"AuthUserAddResponse"> {
  if (name === "") throw refusal("userEmpty");
  if (readUser(state, name) !== undefined) throw refusal("userExists");
  state.put(USER + name, { password: hashedPassword, roles: [] } satisfies User);
  return {};
}

export function userGet({ state }: View, { name }: Message<"AuthUserGetRequest">): Fields<"AuthUserGetResponse"> {
  return { roles: userOf(state, name).roles };
}

export function userList({ state }: View): Fields<"AuthUserListResponse"> {
  return { users: namesOf(state, USER) };
}

export function userDelete(
  { index, state }: Transaction,
  { name }: Message<"AuthUserDeleteRequest">,
): Fields<"AuthUserDeleteResponse"> {
  if (index.isAuthEnabled && name === ROOT) throw refusal("invalidAuthManagement");
  if (!state.delete(USER + name)) throw refusal("userNotFound");
  return {};
}

export function userChangePassword(
  { state }: Transaction,
  { name, hashedPassword }: Message<"AuthUserChangePasswordRequest">,
): Fields<"AuthUserChangePasswordResponse"> {
  state.put(USER + name, { ...userOf(state, name), password: hashedPassword });
  return {};
}

export function userGrantRole(
  { state }: Transaction,
  { user: name, role }: Message<"AuthUserGrantRoleRequest">,
): Fields<"AuthUserGrantRoleResponse"> {
  const user = userOf(state, name);
  // The role root has every permission, and need not be added before.
  if (role !== ROOT) roleOf(state, role);
  state.put(USER + name, { ...user, roles: [...new Set([...user.roles, role])].sort() });
  return {};
}

export function userRevokeRole(
  { index, state }: Transaction,
  { name, role }: Message<"AuthUserRevokeRoleRequest">,
): Fields<"AuthUserRevokeRoleResponse"> {
  if (index.isAuthEnabled && name === ROOT && role === ROOT) throw refusal("invalidAuthManagement");
  const user = userOf(state, name);
  if (!user.roles.includes(role)) throw refusal("roleNotGranted");
  state.put(USER + name, { ...user, roles: user.roles.filter((other) => other !== role) });
  return {};
}

export function roleAdd(
  { state }: Transaction,
  { name }: Message<"AuthRoleAddRequest">,
): Fields<"AuthRoleAddResponse"> {
  if (name === "") throw refusal("roleEmpty");
  if (readRole(state, name) !== undefined) throw refusal("roleExists");
  state.put(ROLE + name, []);
  return {};
}

export function roleGet({ state }: View, { role }: Message<"AuthRoleGetRequest">): Fields<"AuthRoleGetResponse"> {
  return { perm: roleOf(state, role) };
}

export function roleList({ state }: View): Fields<"AuthRoleListResponse"> {
  return { roles: namesOf(state, ROLE) };
}

export function roleDelete(
  { index, state }: Transaction,
  { role }: Message<"AuthRoleDeleteRequest">,
): Fields<"AuthRoleDeleteResponse"> {
  if (index.isAuthEnabled && role === ROOT) throw refusal("invalidAuthManagement");
  if (!state.delete(ROLE + role)) throw refusal("roleNotFound");
  for (const name of namesOf(state, USER)) {
    const user = userOf(state, name);
    if (!user.roles.includes(role)) continue;
    state.put(USER + name, { ...user, roles: user.roles.filter((other) => other !== role) });
  }
  return {};
}

export function roleGrantPermission(
  { state }: Transaction,
  { name, perm }: Message<"AuthRoleGrantPermissionRequest">,
): Fields<"AuthRoleGrantPermissionResponse"> {
  const permissions = roleOf(state, name);
  if (perm === undefined) return {};
  const others = permissions.filter((other) => !isOfSameKeys(other, perm));
  state.put(
    ROLE + name,
    [...others, perm].sort((one, other) => (one.key < other.key ? -1 : 1)),
  );
  return {};
}

export function roleRevokePermission(
  { state }: Transaction,
  request: Message<"AuthRoleRevokePermissionRequest">,
): Fields<"AuthRoleRevokePermissionResponse"> {
  const permissions = roleOf(state, request.role);
  const others = permissions.filter((other) => !isOfSameKeys(other, request));
  if (others.length === permissions.length) throw refusal("permissionNotGranted");
  state.put(ROLE + request.role, others);
  return {};
}

function userOf(state: StateReader, name: string): User {
  const user = readUser(state, name);
  if (user === undefined) throw refusal("userNotFound");
  return user;
}

function roleOf(state: StateReader, name: string): readonly Permission[] {
  const permissions = readRole(state, name);
  if (permissions === undefined) throw refusal("roleNotFound");
  return permissions;
}

function namesOf(state: StateReader, kind: typeof USER | typeof ROLE): string[] {
  return Array.from(state.entries({ prefix: kind }), ([key]) => key.slice(kind.length));
}

function isOfSameKeys(one: Omit<Permission, "permType">, other: Omit<Permission, "permType">): boolean {
  return one.key === other.key && one.range_end === other.range_end;
}
