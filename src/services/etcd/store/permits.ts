import type { Message, MethodName, RequestOf } from "../proto/messages.ts";
import type { Access } from "./access.ts";

/* The permissions that each key request requires. All throw an EtcdError if permission is denied. */

function permitPut(access: Access, { key, lease, prev_kv }: Message<"PutRequest">): void {
  access.write({ key, range_end: "" });
  access.writeLease(lease);
  if (prev_kv) access.read({ key, range_end: "" });
}

function permitDeleteRange(access: Access, request: Message<"DeleteRangeRequest">): void {
  access.write(request);
  if (request.prev_kv) access.read(request);
}

/** Both branches must be permitted, since a refusal would reveal which one is taken. */
function permitTxn(access: Access, { compare, success, failure }: Message<"TxnRequest">): void {
  for (const one of compare) access.read(one);
  for (const { request_range, request_put, request_delete_range, request_txn } of [...success, ...failure]) {
    if (request_range !== undefined) access.read(request_range);
    if (request_put !== undefined) permitPut(access, request_put);
    if (request_delete_range !== undefined) permitDeleteRange(access, request_delete_range);
    if (request_txn !== undefined) permitTxn(access, request_txn);
  }
}

export type Permit<Name extends MethodName> = (access: Access, request: Message<RequestOf<Name>>) => void;

/** Everyone except `INVALID_TOKEN` and `NO_TOKEN`, which `Access` itself refuses. */
const everybody = () => {};
const users = (access: Access) => access.identify();
const administrators = (access: Access) => access.administrate();

/**
 * The permission that each state machine request needs while auth is enabled. A command's check must never become
 * stricter, since old log entries are replayed. So the services check that Compact comes from root, and mark an
 * anonymous LeaseGrant or LeaseRevoke with `NO_TOKEN`.
 */
export const PERMITS = {
  Range: (access, request) => access.read(request),
  Changes: (access, request) => access.read(request),
  Put: permitPut,
  DeleteRange: permitDeleteRange,
  Txn: permitTxn,
  LeaseRevoke: (access, { ID }) => access.writeLease(ID),
  LeaseKeepAlive: (access, { ID }) => {
    access.identify();
    access.writeLease(ID);
  },
  LeaseTimeToLive: (access, { ID, keys }) => {
    access.identify();
    if (keys) access.readLease(ID);
  },
  LeaseLeases: (access) => {
    access.identify();
    access.readLeases();
  },
  Authorize: (access, { root }) => (root ? access.administrate() : access.identify()),
  UserGet: (access, { name }) => access.readUser(name),
  RoleGet: (access, { role }) => access.readRole(role),
  Compact: everybody,
  LeaseGrant: everybody,
  Revocations: everybody,
  Status: users,
  AuthStatus: everybody,
  Authenticate: everybody,
  Purge: administrators,
  AuthEnable: administrators,
  AuthDisable: administrators,
  UserAdd: administrators,
  UserDelete: administrators,
  UserChangePassword: administrators,
  UserGrantRole: administrators,
  UserRevokeRole: administrators,
  RoleAdd: administrators,
  RoleDelete: administrators,
  RoleGrantPermission: administrators,
  RoleRevokePermission: administrators,
  CountAuthChanges: administrators,
  LeasesPart: administrators,
  RangePage: administrators,
  EventSizes: administrators,
  EventsPage: administrators,
  HashPart: administrators,
  VersionsPart: administrators,
  UserList: administrators,
  RoleList: administrators,
  Size: administrators,
  Unversioned: administrators,
} as const satisfies { readonly [Name in MethodName]?: Permit<Name> };
