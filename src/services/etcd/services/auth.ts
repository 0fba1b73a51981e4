import { RaftError } from "../../../base/errors/errors.ts";
import { authorize } from "../auth/authorize.ts";
import { storedHashOf } from "../auth/bcrypt.ts";
import type { Passwords } from "../auth/passwords.ts";
import type { Tokens } from "../auth/tokens.ts";
import { EtcdError, refusal } from "../errors.ts";
import type { EtcdCommand } from "../machine.ts";
import type { Lessor } from "../member/lessor.ts";
import type { Member } from "../member/member.ts";
import { METHODS, type Message, type MethodName } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { isStorable, MAX_NAME_BYTES } from "../store/access.ts";
import type { Client, UnaryMethod, UnaryMethods } from "../transport/call.ts";
import type { Listings } from "./listings.ts";

/** What the Auth services of all members share. */
export interface AuthShared {
  readonly lessor: Lessor;
  readonly tokens: Tokens;
  readonly passwords: Passwords;
}

/** A member's Auth service. The cluster receives only hashes, never passwords. */
export function authService(member: Member, shared: AuthShared, listings: Listings): UnaryMethods {
  const { tokens, passwords, lessor } = shared;
  const change = changer(member);
  const propose = (method: EtcdCommand[0]): UnaryMethod => {
    return (request, user) => change(method, request, user);
  };
  const list = (method: "UserGet" | "UserList" | "RoleGet" | "RoleList"): UnaryMethod => {
    return async (request, user, client) => {
      checkNames(method, request);
      return listings.build(client, () => member.query(method, request, user));
    };
  };
  return {
    AuthEnable: (bytes, user) => change("AuthEnable", bytes, user, () => lessor.distrust()),
    AuthDisable: (bytes, user) => change("AuthDisable", bytes, user, () => tokens.clear()),
    AuthStatus: (bytes, user) => member.query("AuthStatus", bytes, user),
    Authenticate: (bytes, _user, client) => logIn(member, shared, decode("AuthenticateRequest", bytes), client),
    async UserAdd(bytes, user, client) {
      await authorize(member, user, "root");
      const { name, password, options, hashedPassword: clientHash } = decode("AuthUserAddRequest", bytes);
      if (options?.no_password) return change("UserAdd", encode("AuthUserAddRequest", { name, options }), user);
      const isHashed = password === "" && clientHash !== "";
      const hashedPassword = isHashed ? storedHashOf(clientHash) : await passwords.hash(password, client.signal);
      return change("UserAdd", encode("AuthUserAddRequest", { name, hashedPassword }), user);
    },
    UserGet: list("UserGet"),
    UserList: list("UserList"),
    async UserDelete(bytes, user) {
      const { name } = decode("AuthUserDeleteRequest", bytes);
      return change("UserDelete", bytes, user, () => tokens.remove(name));
    },
    async UserChangePassword(bytes, user, client) {
      await authorize(member, user, "root");
      const { name, password, hashedPassword: clientHash } = decode("AuthUserChangePasswordRequest", bytes);
      // As in etcd, a request with neither leaves the user without a password.
      const hashedPassword = password === "" ? storedHashOf(clientHash) : await passwords.hash(password, client.signal);
      const request = encode("AuthUserChangePasswordRequest", { name, hashedPassword });
      return change("UserChangePassword", request, user, () => tokens.remove(name));
    },
    UserGrantRole: propose("UserGrantRole"),
    UserRevokeRole: propose("UserRevokeRole"),
    RoleAdd: propose("RoleAdd"),
    RoleGet: list("RoleGet"),
    RoleList: list("RoleList"),
    RoleDelete: propose("RoleDelete"),
    async RoleGrantPermission(bytes, user) {
      await authorize(member, user, "root");
      checkPermission(decode("AuthRoleGrantPermissionRequest", bytes).perm);
      return change("RoleGrantPermission", bytes, user);
    },
    RoleRevokePermission: propose("RoleRevokePermission"),
  };
}

/** Returns a function that proposes a change of auth, and calls `onChange` if that was applied or may have been. */
function changer(member: Member) {
  let isCounting = false;
  // This request precedes the change in the same log entry. If it fails, the next change tries again.
  const startCounting = async () => {
    await member.propose("CountAuthChanges", new Uint8Array(), null);
    isCounting = true;
  };
  return async (method: EtcdCommand[0], request: Uint8Array, user: string, onChange?: () => void) => {
    checkNames(method, request);
    if (!isCounting) startCounting().catch(() => {});
    try {
      const response = await member.propose(method, request, user);
      onChange?.();
      return response;
    } catch (error) {
      if (onChange === undefined || !(error instanceof RaftError && error.outcome === "unknown")) throw error;
      // Only for root: otherwise anyone could log users out while there is no leader.
      await authorize(member, user, "root", "local").then(onChange, () => {});
      throw error;
    }
  };
}

/**
 * Checks a password and issues a token. The request's own token is ignored, since clients still send their expired one.
 */
async function logIn(
  member: Member,
  { tokens, passwords }: AuthShared,
  { name, password }: Message<"AuthenticateRequest">,
  client: Client,
): Promise<Uint8Array> {
  const request = encode("AuthenticateRequest", { name });
  const readHash = async () => decode("AuthenticateResponse", await member.query("Authenticate", request, null));
  for (;;) {
    const { token: stored } = await readHash();
    if (!(await passwords.verify(name, password, stored, client.signal))) throw refusal("authFailed");
    // The token exists before the hash is reread. So a concurrent change of the password is either seen here, or
    // removes the token.
    const token = tokens.add(name, member.limits);
    const { header, token: current } = await readHash().catch((error: unknown) => {
      tokens.delete(token);
      throw error;
    });
    if (current === stored) return encode("AuthenticateResponse", { header, token });
    tokens.delete(token);
  }
}

/*
 * The checks below run before the proposal. In the state machine they would change the results of entries logged by
 * earlier versions.
 */

/** @throws EtcdError when a request names a user or role that the store cannot hold. */
function checkNames(method: MethodName, request: Uint8Array): void {
  const { name, user, role } = decode(METHODS[method][0], request) as Partial<Record<"name" | "user" | "role", string>>;
  const long = [name, user, role].find((one) => one !== undefined && !isStorable(one));
  if (long === undefined) return;
  throw new EtcdError(
    "INVALID_ARGUMENT",
    `the name ${JSON.stringify(`${long.slice(0, 20)}...`)} has ${Buffer.byteLength(long)} bytes: names of users and roles may have at most ${MAX_NAME_BYTES}`,
  );
}

/** @throws EtcdError when the permission is missing, has no key, or ends before it begins. */
function checkPermission(permission: Message<"Permission"> | undefined): void {
  if (permission === undefined) throw refusal("permissionNotGiven");
  const { key, range_end } = permission;
  const isValid = key !== "" && (range_end === "" || range_end === "\0" || key < range_end);
  if (!isValid) throw refusal("invalidAuthManagement");
}
