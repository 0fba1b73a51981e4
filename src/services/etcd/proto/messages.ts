import type { Gap } from "./protobuf-fields.ts";

/*
 * The messages of etcd's v3 API, as defined in its rpc.proto: each field with its number and type. A type in brackets
 * is repeated. The TypeScript types are derived from this table.
 */

/** The scalar types, and how their values are represented here. */
export interface Scalars {
  /** Bytes as a string with one character for each byte, so that `<` compares keys as etcd does. */
  key: string;
  bytes: Uint8Array;
  string: string;
  bool: boolean;
  /** A 64-bit integer, such as a revision. A value beyond the safe integers is clamped to them. */
  int: number;
  /** The full 64-bit id of a lease, watcher, member or cluster, unsigned. */
  id: bigint;
}

/** The names of the values 0, 1, 2 and so on. */
export const ENUMS = {
  SortOrder: ["NONE", "ASCEND", "DESCEND"],
  SortTarget: ["KEY", "VERSION", "CREATE", "MOD", "VALUE"],
  CompareResult: ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"],
  CompareTarget: ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"],
  EventType: ["PUT", "DELETE"],
  FilterType: ["NOPUT", "NODELETE"],
  ServingStatus: ["UNKNOWN", "SERVING", "NOT_SERVING"],
  AlarmType: ["NONE", "NOSPACE", "CORRUPT"],
  PermissionType: ["READ", "WRITE", "READWRITE"],
  AlarmAction: ["GET", "ACTIVATE", "DEACTIVATE"],
} as const;

const HEADER = { header: [1, "ResponseHeader"] } as const;

export const MESSAGES = {
  ResponseHeader: { cluster_id: [1, "id"], member_id: [2, "id"], revision: [3, "int"], raft_term: [4, "int"] },
  KeyValue: {
    key: [1, "key"],
    create_revision: [2, "int"],
    mod_revision: [3, "int"],
    version: [4, "int"],
    value: [5, "bytes"],
    lease: [6, "id"],
  },
  Event: { type: [1, "EventType"], kv: [2, "KeyValue"], prev_kv: [3, "KeyValue"] },

  RangeRequest: {
    key: [1, "key"],
    range_end: [2, "key"],
    limit: [3, "int"],
    revision: [4, "int"],
    sort_order: [5, "SortOrder"],
    sort_target: [6, "SortTarget"],
    serializable: [7, "bool"],
    keys_only: [8, "bool"],
    count_only: [9, "bool"],
    min_mod_revision: [10, "int"],
    max_mod_revision: [11, "int"],
    min_create_revision: [12, "int"],
    max_create_revision: [13, "int"],
  },
  RangeResponse: { ...HEADER, kvs: [2, ["KeyValue"]], more: [3, "bool"], count: [4, "int"] },
  PutRequest: {
    key: [1, "key"],
    value: [2, "bytes"],
    lease: [3, "id"],
    prev_kv: [4, "bool"],
    ignore_value: [5, "bool"],
    ignore_lease: [6, "bool"],
  },
  PutResponse: { ...HEADER, prev_kv: [2, "KeyValue"] },
  DeleteRangeRequest: { key: [1, "key"], range_end: [2, "key"], prev_kv: [3, "bool"] },
  DeleteRangeResponse: { ...HEADER, deleted: [2, "int"], prev_kvs: [3, ["KeyValue"]] },
  RequestOp: {
    request_range: [1, "RangeRequest"],
    request_put: [2, "PutRequest"],
    request_delete_range: [3, "DeleteRangeRequest"],
    request_txn: [4, "TxnRequest"],
  },
  ResponseOp: {
    response_range: [1, "RangeResponse"],
    response_put: [2, "PutResponse"],
    response_delete_range: [3, "DeleteRangeResponse"],
    response_txn: [4, "TxnResponse"],
  },
  Compare: {
    result: [1, "CompareResult"],
    target: [2, "CompareTarget"],
    key: [3, "key"],
    version: [4, "int"],
    create_revision: [5, "int"],
    mod_revision: [6, "int"],
    value: [7, "bytes"],
    lease: [8, "id"],
    range_end: [64, "key"],
  },
  TxnRequest: { compare: [1, ["Compare"]], success: [2, ["RequestOp"]], failure: [3, ["RequestOp"]] },
  TxnResponse: { ...HEADER, succeeded: [2, "bool"], responses: [3, ["ResponseOp"]] },
  CompactionRequest: { revision: [1, "int"], physical: [2, "bool"] },
  CompactionResponse: HEADER,
  PurgeRequest: { revision: [1, "int"], from: [2, "string"] },
  PurgeResponse: { ...HEADER, more: [2, "bool"], next: [3, "string"] },
  RangePageRequest: {
    range: [1, "RangeRequest"],
    revision: [2, "int"],
    change: [3, "int"],
    tag: [4, "int"],
    bytes: [5, "int"],
    offset: [6, "int"],
  },
  PageResponse: { data: [1, "bytes"], next: [2, "bytes"] },

  WatchRequest: {
    create_request: [1, "WatchCreateRequest"],
    cancel_request: [2, "WatchCancelRequest"],
    progress_request: [3, "WatchProgressRequest"],
  },
  WatchCreateRequest: {
    key: [1, "key"],
    range_end: [2, "key"],
    start_revision: [3, "int"],
    progress_notify: [4, "bool"],
    filters: [5, ["FilterType"]],
    prev_kv: [6, "bool"],
    watch_id: [7, "id"],
    fragment: [8, "bool"],
  },
  WatchCancelRequest: { watch_id: [1, "id"] },
  WatchProgressRequest: {},
  WatchResponse: {
    ...HEADER,
    watch_id: [2, "id"],
    created: [3, "bool"],
    canceled: [4, "bool"],
    compact_revision: [5, "int"],
    cancel_reason: [6, "string"],
    fragment: [7, "bool"],
    events: [11, ["Event"]],
  },
  // A WatchResponse whose key-values are left encoded.
  ChangesResponse: { ...HEADER, compact_revision: [5, "int"], fragment: [7, "bool"], events: [11, ["Change"]] },
  Change: { type: [1, "EventType"], kv: [2, "bytes"], prev_kv: [3, "bytes"] },
  EventsRequest: { watch: [1, "WatchCreateRequest"], record: [2, "string"], place: [3, "int"], bytes: [4, "int"] },
  EventSize: {
    type: [1, "EventType"],
    key: [2, "key"],
    bytes: [3, "int"],
    bytes_with_prev_kv: [4, "int"],
    record: [5, "string"],
    place: [6, "int"],
  },
  EventSizesResponse: { events: [1, ["EventSize"]], next: [2, "bytes"] },

  LeaseGrantRequest: { TTL: [1, "int"], ID: [2, "id"] },
  LeaseGrantResponse: { ...HEADER, ID: [2, "id"], TTL: [3, "int"], error: [4, "string"] },
  LeaseRevokeRequest: { ID: [1, "id"] },
  LeaseRevokeResponse: HEADER,
  LeaseKeepAliveRequest: { ID: [1, "id"] },
  LeaseKeepAliveResponse: { ...HEADER, ID: [2, "id"], TTL: [3, "int"] },
  LeaseTimeToLiveRequest: { ID: [1, "id"], keys: [2, "bool"] },
  LeaseTimeToLiveResponse: { ...HEADER, ID: [2, "id"], TTL: [3, "int"], grantedTTL: [4, "int"], keys: [5, ["key"]] },
  LeaseLeasesRequest: {},
  LeaseStatus: { ID: [1, "id"] },
  LeaseLeasesResponse: { ...HEADER, leases: [2, ["LeaseStatus"]] },

  Member: {
    ID: [1, "id"],
    name: [2, "string"],
    peerURLs: [3, ["string"]],
    clientURLs: [4, ["string"]],
    isLearner: [5, "bool"],
  },
  MemberListRequest: {},
  MemberListResponse: { ...HEADER, members: [2, ["Member"]] },
  MemberAddRequest: { peerURLs: [1, ["string"]], isLearner: [2, "bool"] },
  MemberAddResponse: { ...HEADER, member: [2, "Member"], members: [3, ["Member"]] },
  MemberRemoveRequest: { ID: [1, "id"] },
  MemberRemoveResponse: { ...HEADER, members: [2, ["Member"]] },
  MemberPromoteRequest: { ID: [1, "id"] },
  MemberPromoteResponse: { ...HEADER, members: [2, ["Member"]] },
  MoveLeaderRequest: { targetID: [1, "id"] },
  MoveLeaderResponse: HEADER,

  Permission: { permType: [1, "PermissionType"], key: [2, "key"], range_end: [3, "key"] },
  UserAddOptions: { no_password: [1, "bool"] },
  AuthEnableRequest: {},
  AuthEnableResponse: HEADER,
  AuthDisableRequest: {},
  AuthDisableResponse: HEADER,
  AuthStatusRequest: {},
  AuthStatusResponse: { ...HEADER, enabled: [2, "bool"], authRevision: [3, "int"] },
  AuthenticateRequest: { name: [1, "string"], password: [2, "string"] },
  AuthenticateResponse: { ...HEADER, token: [2, "string"] },
  AuthUserAddRequest: {
    name: [1, "string"],
    password: [2, "string"],
    options: [3, "UserAddOptions"],
    hashedPassword: [4, "string"],
  },
  AuthUserAddResponse: HEADER,
  AuthUserGetRequest: { name: [1, "string"] },
  AuthUserGetResponse: { ...HEADER, roles: [2, ["string"]] },
  AuthUserListRequest: {},
  AuthUserListResponse: { ...HEADER, users: [2, ["string"]] },
  AuthUserDeleteRequest: { name: [1, "string"] },
  AuthUserDeleteResponse: HEADER,
  AuthUserChangePasswordRequest: { name: [1, "string"], password: [2, "string"], hashedPassword: [3, "string"] },
  AuthUserChangePasswordResponse: HEADER,
  AuthUserGrantRoleRequest: { user: [1, "string"], role: [2, "string"] },
  AuthUserGrantRoleResponse: HEADER,
  AuthUserRevokeRoleRequest: { name: [1, "string"], role: [2, "string"] },
  AuthUserRevokeRoleResponse: HEADER,
  AuthRoleAddRequest: { name: [1, "string"] },
  AuthRoleAddResponse: HEADER,
  AuthRoleGetRequest: { role: [1, "string"] },
  AuthRoleGetResponse: { ...HEADER, perm: [2, ["Permission"]] },
  AuthRoleListRequest: {},
  AuthRoleListResponse: { ...HEADER, roles: [2, ["string"]] },
  AuthRoleDeleteRequest: { role: [1, "string"] },
  AuthRoleDeleteResponse: HEADER,
  AuthRoleGrantPermissionRequest: { name: [1, "string"], perm: [2, "Permission"] },
  AuthRoleGrantPermissionResponse: HEADER,
  AuthRoleRevokePermissionRequest: { role: [1, "string"], key: [2, "key"], range_end: [3, "key"] },
  AuthRoleRevokePermissionResponse: HEADER,

  HealthCheckRequest: { service: [1, "string"] },
  HealthCheckResponse: { status: [1, "ServingStatus"] },

  AlarmRequest: { action: [1, "AlarmAction"], memberID: [2, "id"], alarm: [3, "AlarmType"] },
  AlarmMember: { memberID: [1, "id"], alarm: [2, "AlarmType"] },
  AlarmResponse: { ...HEADER, alarms: [2, ["AlarmMember"]] },
  DefragmentRequest: {},
  DefragmentResponse: HEADER,
  HashRequest: {},
  HashResponse: { ...HEADER, hash: [2, "int"] },
  HashKVRequest: { revision: [1, "int"] },
  HashKVResponse: { ...HEADER, hash: [2, "int"], compact_revision: [3, "int"], hash_revision: [4, "int"] },
  RevocationsRequest: {},
  RevocationsResponse: { ...HEADER, count: [2, "int"], isAuthEnabled: [3, "bool"] },
  LeasesPartRequest: { from: [1, "id"] },
  LeasesPartResponse: { ...HEADER, leases: [2, ["StoredLease"]], next: [3, "id"] },
  AuthorizeRequest: { root: [1, "bool"] },
  AuthorizeResponse: HEADER,
  CountAuthChangesRequest: {},
  CountAuthChangesResponse: HEADER,
  SnapshotRequest: {},
  SnapshotResponse: { ...HEADER, remaining_bytes: [2, "int"], blob: [3, "bytes"] },
  // As etcd stores them.
  StoredLease: { ID: [1, "id"], TTL: [2, "int"] },
  StoredUser: { name: [1, "string"], password: [2, "string"], roles: [3, ["string"]], options: [4, "UserAddOptions"] },
  StoredRole: { name: [1, "string"], keyPermission: [2, ["Permission"]] },

  SizeResponse: { ...HEADER, versions: [2, "int"], bytes: [3, "int"] },
  UnversionedResponse: {
    ...HEADER,
    compacted: [2, "int"],
    leases: [3, ["StoredLease"]],
    isAuthEnabled: [4, "bool"],
    users: [5, ["StoredUser"]],
    roles: [6, ["StoredRole"]],
  },
  VersionsPartRequest: { revision: [1, "int"], from: [2, "string"], compacted: [3, "int"] },
  VersionsPartResponse: { ...HEADER, kvs: [2, ["bytes"]], next: [3, "string"] },
  HashPartRequest: { revision: [1, "int"], hash: [2, "int"], from: [3, "string"], compacted: [4, "int"] },
  HashPartResponse: { ...HEADER, hash: [2, "int"], next: [3, "string"] },
  StatusRequest: {},
  StatusResponse: {
    ...HEADER,
    version: [2, "string"],
    dbSize: [3, "int"],
    leader: [4, "id"],
    raftIndex: [5, "int"],
    raftTerm: [6, "int"],
    raftAppliedIndex: [7, "int"],
    errors: [8, ["string"]],
    dbSizeInUse: [9, "int"],
    isLearner: [10, "bool"],
  },

  LockRequest: { name: [1, "key"], lease: [2, "id"] },
  LockResponse: { ...HEADER, key: [2, "key"] },
  UnlockRequest: { key: [1, "key"] },
  UnlockResponse: HEADER,
  LeaderKey: { name: [1, "key"], key: [2, "key"], rev: [3, "int"], lease: [4, "id"] },
  CampaignRequest: { name: [1, "key"], lease: [2, "id"], value: [3, "bytes"] },
  CampaignResponse: { ...HEADER, leader: [2, "LeaderKey"] },
  ProclaimRequest: { leader: [1, "LeaderKey"], value: [2, "bytes"] },
  ProclaimResponse: HEADER,
  LeaderRequest: { name: [1, "key"] },
  LeaderResponse: { ...HEADER, kv: [2, "KeyValue"] },
  ResignRequest: { leader: [1, "LeaderKey"] },
  ResignResponse: HEADER,
} as const;

/** The fields of a message that form a `oneof`: at most one of them is set, the last on the wire. */
export const ONEOFS: { readonly [Name in MessageName]?: readonly (keyof Messages[Name])[] } = {
  RequestOp: ["request_range", "request_put", "request_delete_range", "request_txn"],
  ResponseOp: ["response_range", "response_put", "response_delete_range", "response_txn"],
  Compare: ["version", "create_revision", "mod_revision", "value", "lease"],
  WatchRequest: ["create_request", "cancel_request", "progress_request"],
};

/**
 * The integer fields whose rpc.proto type affects their JSON, as "Message.field". All other fields of type `id` are
 * the ids of leases and watchers, which are int64.
 */
export const UNSIGNED: Readonly<Record<string, "uint32" | "uint64">> = {
  "ResponseHeader.cluster_id": "uint64",
  "ResponseHeader.member_id": "uint64",
  "Member.ID": "uint64",
  "MemberRemoveRequest.ID": "uint64",
  "MemberPromoteRequest.ID": "uint64",
  "MoveLeaderRequest.targetID": "uint64",
  "AlarmRequest.memberID": "uint64",
  "AlarmMember.memberID": "uint64",
  "StatusResponse.leader": "uint64",
  "HashResponse.hash": "uint32",
  "HashKVResponse.hash": "uint32",
};

/** The methods of etcd's services, each with its request and response message. */
export const METHODS = {
  Range: ["RangeRequest", "RangeResponse"],
  Put: ["PutRequest", "PutResponse"],
  DeleteRange: ["DeleteRangeRequest", "DeleteRangeResponse"],
  Txn: ["TxnRequest", "TxnResponse"],
  Compact: ["CompactionRequest", "CompactionResponse"],
  Watch: ["WatchRequest", "WatchResponse"],
  LeaseGrant: ["LeaseGrantRequest", "LeaseGrantResponse"],
  LeaseRevoke: ["LeaseRevokeRequest", "LeaseRevokeResponse"],
  LeaseKeepAlive: ["LeaseKeepAliveRequest", "LeaseKeepAliveResponse"],
  LeaseTimeToLive: ["LeaseTimeToLiveRequest", "LeaseTimeToLiveResponse"],
  LeaseLeases: ["LeaseLeasesRequest", "LeaseLeasesResponse"],
  MemberList: ["MemberListRequest", "MemberListResponse"],
  MemberAdd: ["MemberAddRequest", "MemberAddResponse"],
  MemberRemove: ["MemberRemoveRequest", "MemberRemoveResponse"],
  MemberPromote: ["MemberPromoteRequest", "MemberPromoteResponse"],
  MoveLeader: ["MoveLeaderRequest", "MoveLeaderResponse"],
  Alarm: ["AlarmRequest", "AlarmResponse"],
  Status: ["StatusRequest", "StatusResponse"],
  Defragment: ["DefragmentRequest", "DefragmentResponse"],
  Snapshot: ["SnapshotRequest", "SnapshotResponse"],
  Hash: ["HashRequest", "HashResponse"],
  HashKV: ["HashKVRequest", "HashKVResponse"],
  Lock: ["LockRequest", "LockResponse"],
  Unlock: ["UnlockRequest", "UnlockResponse"],
  Campaign: ["CampaignRequest", "CampaignResponse"],
  Proclaim: ["ProclaimRequest", "ProclaimResponse"],
  Leader: ["LeaderRequest", "LeaderResponse"],
  Observe: ["LeaderRequest", "LeaderResponse"],
  Resign: ["ResignRequest", "ResignResponse"],
  AuthEnable: ["AuthEnableRequest", "AuthEnableResponse"],
  AuthDisable: ["AuthDisableRequest", "AuthDisableResponse"],
  AuthStatus: ["AuthStatusRequest", "AuthStatusResponse"],
  Authenticate: ["AuthenticateRequest", "AuthenticateResponse"],
  UserAdd: ["AuthUserAddRequest", "AuthUserAddResponse"],
  UserGet: ["AuthUserGetRequest", "AuthUserGetResponse"],
  UserList: ["AuthUserListRequest", "AuthUserListResponse"],
  UserDelete: ["AuthUserDeleteRequest", "AuthUserDeleteResponse"],
  UserChangePassword: ["AuthUserChangePasswordRequest", "AuthUserChangePasswordResponse"],
  UserGrantRole: ["AuthUserGrantRoleRequest", "AuthUserGrantRoleResponse"],
  UserRevokeRole: ["AuthUserRevokeRoleRequest", "AuthUserRevokeRoleResponse"],
  RoleAdd: ["AuthRoleAddRequest", "AuthRoleAddResponse"],
  RoleGet: ["AuthRoleGetRequest", "AuthRoleGetResponse"],
  RoleList: ["AuthRoleListRequest", "AuthRoleListResponse"],
  RoleDelete: ["AuthRoleDeleteRequest", "AuthRoleDeleteResponse"],
  RoleGrantPermission: ["AuthRoleGrantPermissionRequest", "AuthRoleGrantPermissionResponse"],
  RoleRevokePermission: ["AuthRoleRevokePermissionRequest", "AuthRoleRevokePermissionResponse"],
  // Internal methods, not part of etcd's API. The servers use them to read changes, the revocation count and parts of a
  // hash from the state machine, and to purge compacted versions.
  Changes: ["WatchCreateRequest", "WatchResponse"],
  Revocations: ["RevocationsRequest", "RevocationsResponse"],
  LeasesPart: ["LeasesPartRequest", "LeasesPartResponse"],
  Authorize: ["AuthorizeRequest", "AuthorizeResponse"],
  CountAuthChanges: ["CountAuthChangesRequest", "CountAuthChangesResponse"],
  VersionsPart: ["VersionsPartRequest", "VersionsPartResponse"],
  HashPart: ["HashPartRequest", "HashPartResponse"],
  Purge: ["PurgeRequest", "PurgeResponse"],
  RangePage: ["RangePageRequest", "PageResponse"],
  EventSizes: ["EventsRequest", "EventSizesResponse"],
  EventsPage: ["EventsRequest", "PageResponse"],
  Size: ["StatusRequest", "SizeResponse"],
  Unversioned: ["SnapshotRequest", "UnversionedResponse"],
} as const satisfies Record<string, readonly [request: MessageName, response: MessageName]>;

export type MethodName = keyof typeof METHODS;
export type RequestOf<Method extends MethodName> = (typeof METHODS)[Method][0];
export type ResponseOf<Method extends MethodName> = (typeof METHODS)[Method][1];

type Messages = typeof MESSAGES;
type Enums = typeof ENUMS;
export type MessageName = keyof Messages;

/** A decoded message: an absent field has its default value, and an absent submessage is undefined. */
export type Message<Name extends MessageName> = {
  -readonly [Field in keyof Messages[Name]]: Messages[Name][Field] extends readonly [number, infer Type]
    ? Type extends readonly [infer Item]
      ? Value<Item>[]
      : Type extends MessageName
        ? Message<Type> | undefined
        : Value<Type>
    : never;
};

type Value<Type> = Type extends MessageName ? Message<Type> : Plain<Type>;

type Plain<Type> = Type extends keyof Scalars ? Scalars[Type] : Type extends keyof Enums ? Enums[Type][number] : never;

/**
 * A message to encode. Omitted fields have their default value. A submessage may also be given as encoded bytes, or as
 * a gap.
 */
export type Fields<Name extends MessageName> = {
  readonly [Field in keyof Messages[Name]]?:
    | (Messages[Name][Field] extends readonly [number, infer Type]
        ? Type extends readonly [infer Item]
          ? readonly Given<Item>[]
          : Given<Type>
        : never)
    | undefined;
};

type Given<Type> = Type extends MessageName ? Fields<Type> | Uint8Array | Gap : Plain<Type>;
