import type { StateReader } from "../../../machine/state-machine.ts";
import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { invalidateRights, isStorable, type Permission, ROOT, readRole, readUser, type User } from "./access.ts";
import { AUTH_ENABLED, AUTH_REVISION, ROLE, USER } from "./records.ts";
import type { Transaction } from "./transaction.ts";
import type { View } from "./view.ts";

/* The requests of etcd's Auth service. Passwords arrive already hashed by the member. */

/**
 * Initializes the auth revision, unless the store has one. Earlier changes are not counted: they were logged by a
 * version without that revision, and each peer replays a different number of them.
 */
export function countAuthChanges({ state }: Transaction): Fields<"CountAuthChangesResponse"> {
  if (state.get(AUTH_REVISION) === undefined) state.put(AUTH_REVISION, 1);
  return {};
}

/** Completes every command that changes a user or role. @returns its empty response. */
function changed(transaction: Transaction): Record<string, never> {
  const revision = transaction.state.get(AUTH_REVISION) as number | undefined;
  if (revision !== undefined) transaction.state.put(AUTH_REVISION, revision + 1);
  invalidateRights(transaction);
  return {};
}

export function authStatus({ index, state }: View): Fields<"AuthStatusResponse"> {
  return { enabled: index.isAuthEnabled, authRevision: (state.get(AUTH_REVISION) as number | undefined) ?? 1 };
}

export function authEnable({ index, state }: Transaction): Fields<"AuthEnableResponse"> {
  const root = readUser(state, ROOT);
  if (root === undefined) throw refusal("rootUserNotExist");
  if (!root.roles.includes(ROOT)) throw refusal("rootRoleNotExist");
  state.put(AUTH_ENABLED, true);
  index.isAuthEnabled = true;
  return {};
}

export function authDisable(transaction: Transaction): Fields<"AuthDisableResponse"> {
  const { index, state } = transaction;
  if (!state.delete(AUTH_ENABLED)) return {};
  index.isAuthEnabled = false;
  return changed(transaction);
}

/**
 * Returns the stored hash of the user's password as the token. Only members request it, to verify a client's password.
 */
export function authenticate(
  { index, state }: View,
  { name }: Message<"AuthenticateRequest">,
): Fields<"AuthenticateResponse"> {
  if (!index.isAuthEnabled) throw refusal("authNotEnabled");
  const user = isStorable(name) ? readUser(state, name) : undefined;
  if (user?.noPassword) throw refusal("noPasswordUser");
  if (user === undefined || user.password === "") throw refusal("authFailed");
  return { token: user.password };
}

export function userAdd(
  transaction: Transaction,
  { name, hashedPassword, options }: Message<"AuthUserAddRequest">,
): Fields<"AuthUserAddResponse"> {
  const { state } = transaction;
  if (name === "") throw refusal("userEmpty");
  if (readUser(state, name) !== undefined) throw refusal("userExists");
  const user: User = options?.no_password
    ? { password: "", roles: [], noPassword: true }
    : { password: hashedPassword, roles: [] };
  state.put(USER + name, user);
  return changed(transaction);
}

export function userGet({ state }: View, { name }: Message<"AuthUserGetRequest">): Fields<"AuthUserGetResponse"> {
  return { roles: userOf(state, name).roles };
}

export function userList({ state }: View): Fields<"AuthUserListResponse"> {
  return { users: namesOf(state, USER) };
}

export function userDelete(
  transaction: Transaction,
  { name }: Message<"AuthUserDeleteRequest">,
): Fields<"AuthUserDeleteResponse"> {
  const { index, state } = transaction;
  if (index.isAuthEnabled && name === ROOT) throw refusal("invalidAuthManagement");
  if (!state.delete(USER + name)) throw refusal("userNotFound");
  return changed(transaction);
}

export function userChangePassword(
  transaction: Transaction,
  { name, hashedPassword }: Message<"AuthUserChangePasswordRequest">,
): Fields<"AuthUserChangePasswordResponse"> {
  const { state } = transaction;
  const user = userOf(state, name);
  if (!user.noPassword) state.put(USER + name, { ...user, password: hashedPassword });
  return changed(transaction);
}

export function userGrantRole(
  transaction: Transaction,
  { user: name, role }: Message<"AuthUserGrantRoleRequest">,
): Fields<"AuthUserGrantRoleResponse"> {
  const { state } = transaction;
  const user = userOf(state, name);
  // The root role has every permission, and need not be created first.
  if (role !== ROOT) roleOf(state, role);
  if (user.roles.includes(role)) return {};
  state.put(USER + name, { ...user, roles: [...user.roles, role].sort() });
  return changed(transaction);
}

export function userRevokeRole(
  transaction: Transaction,
  { name, role }: Message<"AuthUserRevokeRoleRequest">,
): Fields<"AuthUserRevokeRoleResponse"> {
  const { index, state } = transaction;
  if (index.isAuthEnabled && name === ROOT && role === ROOT) throw refusal("invalidAuthManagement");
  const user = userOf(state, name);
  if (!user.roles.includes(role)) throw refusal("roleNotGranted");
  state.put(USER + name, { ...user, roles: user.roles.filter((other) => other !== role) });
  return changed(transaction);
}

export function roleAdd(
  transaction: Transaction,
  { name }: Message<"AuthRoleAddRequest">,
): Fields<"AuthRoleAddResponse"> {
  const { state } = transaction;
  if (name === "") throw refusal("roleEmpty");
  if (readRole(state, name) !== undefined) throw refusal("roleExists");
  state.put(ROLE + name, []);
  return changed(transaction);
}

export function roleGet({ state }: View, { role }: Message<"AuthRoleGetRequest">): Fields<"AuthRoleGetResponse"> {
  const perm = roleOf(state, role);
  return { perm: role === ROOT ? [{ permType: "READWRITE", range_end: "\0" }] : perm };
}

export function roleList({ state }: View): Fields<"AuthRoleListResponse"> {
  return { roles: namesOf(state, ROLE) };
}

export function roleDelete(
  transaction: Transaction,
  { role }: Message<"AuthRoleDeleteRequest">,
): Fields<"AuthRoleDeleteResponse"> {
  const { index, state } = transaction;
  if (index.isAuthEnabled && role === ROOT) throw refusal("invalidAuthManagement");
  if (!state.delete(ROLE + role)) throw refusal("roleNotFound");
  for (const name of namesOf(state, USER)) {
    const user = userOf(state, name);
    if (!user.roles.includes(role)) continue;
    state.put(USER + name, { ...user, roles: user.roles.filter((other) => other !== role) });
  }
  return changed(transaction);
}

export function roleGrantPermission(
  transaction: Transaction,
  { name, perm }: Message<"AuthRoleGrantPermissionRequest">,
): Fields<"AuthRoleGrantPermissionResponse"> {
  const { state } = transaction;
  const permissions = roleOf(state, name);
  if (perm === undefined) return {};
  const others = permissions.filter((other) => !isOfSameKeys(other, perm));
  state.put(
    ROLE + name,
    [...others, perm].sort((one, other) => (one.key < other.key ? -1 : 1)),
  );
  return changed(transaction);
}

export function roleRevokePermission(
  transaction: Transaction,
  request: Message<"AuthRoleRevokePermissionRequest">,
): Fields<"AuthRoleRevokePermissionResponse"> {
  const { state } = transaction;
  const permissions = roleOf(state, request.role);
  const others = permissions.filter((other) => !isOfSameKeys(other, request));
  if (others.length === permissions.length) throw refusal("permissionNotGranted");
  state.put(ROLE + request.role, others);
  return changed(transaction);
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
