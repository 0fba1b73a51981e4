import { RaftError, type RaftErrorCode } from "../../base/errors/errors.ts";

/** The gRPC status codes used here. */
export const CODES = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;

export type Code = keyof typeof CODES;

/** etcd's error messages, verbatim: clients compare them. */
export const ERRORS = {
  emptyKey: ["INVALID_ARGUMENT", "etcdserver: key is not provided"],
  keyNotFound: ["INVALID_ARGUMENT", "etcdserver: key not found"],
  valueProvided: ["INVALID_ARGUMENT", "etcdserver: value is provided"],
  leaseProvided: ["INVALID_ARGUMENT", "etcdserver: lease is provided"],
  tooManyOps: ["INVALID_ARGUMENT", "etcdserver: too many operations in txn request"],
  duplicateKey: ["INVALID_ARGUMENT", "etcdserver: duplicate key given in txn request"],
  invalidSortOption: ["INVALID_ARGUMENT", "etcdserver: invalid sort option"],
  compacted: ["OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted"],
  futureRevision: ["OUT_OF_RANGE", "etcdserver: mvcc: required revision is a future revision"],
  noSpace: ["RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded"],
  corrupt: ["DATA_LOSS", "etcdserver: corrupt cluster"],
  leaseNotFound: ["NOT_FOUND", "etcdserver: requested lease not found"],
  leaseExists: ["FAILED_PRECONDITION", "etcdserver: lease already exists"],
  leaseTtlTooLarge: ["OUT_OF_RANGE", "etcdserver: too large lease TTL"],
  memberNotFound: ["NOT_FOUND", "etcdserver: member not found"],
  memberBadUrls: ["INVALID_ARGUMENT", "etcdserver: given member URLs are invalid"],
  peerUrlExists: ["FAILED_PRECONDITION", "etcdserver: Peer URLs already exists"],
  notEnoughStarted: ["UNKNOWN", "etcdserver: re-configuration failed due to not enough started members"],
  memberNotLearner: ["FAILED_PRECONDITION", "etcdserver: can only promote a learner member"],
  learnerNotReady: [
    "FAILED_PRECONDITION",
    "etcdserver: can only promote a learner member which is in sync with leader",
  ],
  tooManyLearners: ["FAILED_PRECONDITION", "etcdserver: too many learner members in cluster"],
  notForLearner: ["UNAVAILABLE", "etcdserver: rpc not supported for learner"],
  badTransferee: ["FAILED_PRECONDITION", "etcdserver: bad leader transferee"],
  notLeader: ["FAILED_PRECONDITION", "etcdserver: not leader"],
  unhealthy: ["UNAVAILABLE", "etcdserver: unhealthy cluster"],
  requestTooLarge: ["INVALID_ARGUMENT", "etcdserver: request is too large"],
  tooManyRequests: ["RESOURCE_EXHAUSTED", "etcdserver: too many requests"],
  rootUserNotExist: ["FAILED_PRECONDITION", "etcdserver: root user does not exist"],
  rootRoleNotExist: ["FAILED_PRECONDITION", "etcdserver: root user does not have root role"],
  userExists: ["FAILED_PRECONDITION", "etcdserver: user name already exists"],
  userEmpty: ["INVALID_ARGUMENT", "etcdserver: user name is empty"],
  userNotFound: ["FAILED_PRECONDITION", "etcdserver: user name not found"],
  roleExists: ["FAILED_PRECONDITION", "etcdserver: role name already exists"],
  roleNotFound: ["FAILED_PRECONDITION", "etcdserver: role name not found"],
  roleEmpty: ["INVALID_ARGUMENT", "etcdserver: role name is empty"],
  authFailed: ["INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password"],
  noPasswordUser: ["UNKNOWN", "auth: authentication failed, password was given for no password user"],
  permissionNotGiven: ["INVALID_ARGUMENT", "etcdserver: permission not given"],
  canceled: ["CANCELLED", "etcdserver: request canceled"],
  permissionDenied: ["PERMISSION_DENIED", "etcdserver: permission denied"],
  roleNotGranted: ["FAILED_PRECONDITION", "etcdserver: role is not granted to the user"],
  permissionNotGranted: ["FAILED_PRECONDITION", "etcdserver: permission is not granted to the role"],
  invalidAuthToken: ["UNAUTHENTICATED", "etcdserver: invalid auth token"],
  invalidAuthManagement: ["INVALID_ARGUMENT", "etcdserver: invalid auth management"],
  authNotEnabled: ["FAILED_PRECONDITION", "etcdserver: authentication is not enabled"],
  noLeader: ["UNAVAILABLE", "etcdserver: no leader"],
  stopped: ["UNAVAILABLE", "etcdserver: server stopped"],
  timeout: ["UNAVAILABLE", "etcdserver: request timed out"],
  timeoutDueToLeaderFail: ["UNAVAILABLE", "etcdserver: request timed out, possibly due to previous leader failure"],
} as const satisfies Record<string, readonly [Code, string]>;

/** An error as a client sees it: a gRPC status code and a message. */
export class EtcdError extends Error {
  override readonly name = "EtcdError";
  readonly code: Code;

  constructor(code: Code, message: string) {
    super(message);
    this.code = code;
  }
}

/** Creates one of etcd's errors. */
export function refusal(kind: keyof typeof ERRORS): EtcdError {
  const [code, text] = ERRORS[kind];
  return new EtcdError(code, text);
}

const codes = new Map<string, Code>(Object.values(ERRORS).map(([code, text]) => [text, code]));

const OF_THE_CLUSTER: Partial<Record<RaftErrorCode, keyof typeof ERRORS>> = {
  ERR_TIMEOUT: "timeout",
  ERR_NOT_LEADER: "timeout",
  ERR_PEER_DOWN: "timeout",
  // The member was removed while it served the request.
  ERR_UNKNOWN_PEER: "stopped",
  ERR_UNKNOWN_OUTCOME: "timeoutDueToLeaderFail",
  ERR_SESSION_EXPIRED: "timeoutDueToLeaderFail",
  ERR_OVERLOADED: "tooManyRequests",
  ERR_INVALID_COMMAND: "requestTooLarge",
  ERR_STOPPED: "stopped",
};

/** Converts any error to the one that the client receives. */
export function errorOf(error: unknown): EtcdError {
  if (error instanceof EtcdError) return error;
  if (!(error instanceof RaftError)) return new EtcdError("INTERNAL", String(error));
  const kind = OF_THE_CLUSTER[error.code];
  if (kind !== undefined) return refusal(kind);
  // Of an error thrown by the state machine, only the message crosses the thread boundary.
  const text = error.cause instanceof Error ? error.cause.message : error.message;
  return refusalOf(text);
}

/** The etcd error with this message. */
export function refusalOf(text: string): EtcdError {
  return new EtcdError(codes.get(text) ?? "INTERNAL", text);
}
