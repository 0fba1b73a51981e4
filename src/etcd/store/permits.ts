import type { Message, MethodName, RequestOf } from "../proto/messages.ts";
import type { Access } from "./access.ts";

/* What a user must be allowed for each request to the keys. All throw an EtcdError when the user may not. */

function permitPut(access: Access, { key, lease, prev_kv }: Message<"PutRequest">): void {
  access.write({ key, range_end: "" });
  access.lease(lease);
  if (prev_kv) access.read({ key, range_end: "" });
}

function permitDeleteRange(access: Access, request: Message<"DeleteRangeRequest">): void {
  access.write(request);
  if (request.prev_kv) access.read(request);
}

/** Both branches must be allowed, since a refusal would tell which is carried out. */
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

const everybody = () => {};
const administrators = (access: Access) => access.administrate();

/** The permission that each request of the state machine needs while auth is enabled. */
export const PERMITS = {
  Range: (access, request) => access.read(request),
  Changes: (access, request) => access.read(request),
  Put: permitPut,
  DeleteRange: permitDeleteRange,
  Txn: permitTxn,
  LeaseRevoke: (access, { ID }) => access.lease(ID),
  LeaseTimeToLive: (access, { ID, keys }) => {
    if (keys) access.lease(ID);
  },
  UserGet: (access, { name }) => access.readUser(name),
  RoleGet: (access, { role }) => access.readRole(role),
  Compact: everybody,
  LeaseGrant: everybody,
  LeaseLeases: everybody,
  Revocations: everybody,
  Status: everybody,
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
  RangePage: administrators,
  EventSizes: administrators,
  EventsPage: administrators,
  HashPart: administrators,
  VersionsPart: administrators,
  UserList: administrators,
  RoleList: administrators,
} as const satisfies { readonly [Name in MethodName]?: Permit<Name> };
