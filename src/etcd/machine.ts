import { ownModule } from "../home.ts";
import { beginStep } from "../machine/command-clock.ts";
import { BORROWS_BYTES } from "../machine/offers.ts";
import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "../machine/state-machine.ts";
import { EtcdError } from "./errors.ts";
import { decodePut } from "./proto/frequent-messages.ts";
import {
  type Fields,
  METHODS,
  type Message,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from "./proto/messages.ts";
import { decode, encode } from "./proto/protobuf.ts";
import { EMPTY } from "./proto/protobuf-fields.ts";
import { Access } from "./store/access.ts";
import {
  authDisable,
  authEnable,
  authenticate,
  roleAdd,
  roleDelete,
  roleGet,
  roleGrantPermission,
  roleList,
  roleRevokePermission,
  userAdd,
  userChangePassword,
  userDelete,
  userGet,
  userGrantRole,
  userList,
  userRevokeRole,
} from "./store/auth.ts";
import { compact, purge } from "./store/compaction.ts";
import { changes } from "./store/history.ts";
import type { KeyIndex } from "./store/key-index.ts";
import { checkPut, deleteRange, put, range } from "./store/kv.ts";
import { leaseGrant, leaseLeases, leaseRevoke, leaseTimeToLive } from "./store/leases.ts";
import { hashPart, versionsPart } from "./store/parts.ts";
import { permitDeleteRange, permitPut, permitTxn } from "./store/permits.ts";
import { readIndex } from "./store/records.ts";
import { Transaction } from "./store/transaction.ts";
import { txn } from "./store/txn.ts";
import { NewVersions } from "./store/versions.ts";

/** For the option `machine` of a cluster that `serveEtcd` is to serve. */
export const etcdMachine: URL = ownModule("etcd/machine");

/** Carries out a request of a user, both it and its response as bytes. */
type Method = (transaction: Transaction, request: Uint8Array, user: Requester) => Uint8Array;

/** The name of a user; "" when the client has not said who it is, and null for the servers themselves, which may do everything. */
export type Requester = string | null;

/** @param permit throws when the user may not do that. It is only asked when there are users. */
function method<Name extends MethodName>(
  name: Name,
  run: (transaction: Transaction, request: Message<RequestOf<Name>>) => Fields<ResponseOf<Name>>,
  permit: (access: Access, request: Message<RequestOf<Name>>) => void,
): Method {
  const [requestType, responseType] = METHODS[name];
  return (transaction, bytes, user) => {
    const request = decode<RequestOf<Name>>(requestType, bytes);
    if (needsPermit(transaction, user)) permit(new Access(transaction, user), request);
    return encode<ResponseOf<Name>>(responseType, run(transaction, request));
  };
}

function needsPermit({ index }: Transaction, user: Requester): user is string {
  return index.isAuthEnabled && user !== null;
}

const everybody = () => {};
const administrators = (access: Access) => access.administrate();

const COMMANDS = {
  // Not by `method`, whose code all others share: V8 compiles this one for puts alone.
  Put(transaction, bytes, user) {
    const request = decodePut(bytes);
    if (needsPermit(transaction, user)) permitPut(new Access(transaction, user), request);
    checkPut(transaction, request);
    const response = put(transaction, request);
    return response.prev_kv === undefined ? EMPTY : encode("PutResponse", response);
  },
  DeleteRange: method("DeleteRange", deleteRange, permitDeleteRange),
  Txn: method("Txn", txn, permitTxn),
  Compact: method("Compact", compact, everybody),
  Purge: method("Purge", purge, administrators),
  LeaseGrant: method("LeaseGrant", leaseGrant, everybody),
  LeaseRevoke: method("LeaseRevoke", leaseRevoke, (access, { ID }) => access.lease(ID)),
  AuthEnable: method("AuthEnable", authEnable, administrators),
  AuthDisable: method("AuthDisable", authDisable, administrators),
  UserAdd: method("UserAdd", userAdd, administrators),
  UserDelete: method("UserDelete", userDelete, administrators),
  UserChangePassword: method("UserChangePassword", userChangePassword, administrators),
  UserGrantRole: method("UserGrantRole", userGrantRole, administrators),
  UserRevokeRole: method("UserRevokeRole", userRevokeRole, administrators),
  RoleAdd: method("RoleAdd", roleAdd, administrators),
  RoleDelete: method("RoleDelete", roleDelete, administrators),
  RoleGrantPermission: method("RoleGrantPermission", roleGrantPermission, administrators),
  RoleRevokePermission: method("RoleRevokePermission", roleRevokePermission, administrators),
} as const satisfies Partial<Record<MethodName, Method>>;

const QUERIES = {
  Range: method("Range", range, (access, request) => access.read(request)),
  /** One that only reads. */
  Txn: COMMANDS.Txn,
  LeaseTimeToLive: method("LeaseTimeToLive", leaseTimeToLive, (access, { ID, keys }) => {
    if (keys) access.lease(ID);
  }),
  LeaseLeases: method("LeaseLeases", leaseLeases, everybody),
  Revocations: method("Revocations", ({ index }) => ({ count: index.revocations }), everybody),
  Changes: method("Changes", changes, (access, request) => access.read(request)),
  HashPart: method("HashPart", hashPart, administrators),
  VersionsPart: method("VersionsPart", versionsPart, administrators),
  Status: method("Status", ({ index }) => ({ dbSize: index.bytes }), everybody),
  AuthStatus: method("AuthStatus", ({ index }) => ({ enabled: index.isAuthEnabled }), everybody),
  Authenticate: method("Authenticate", authenticate, everybody),
  UserGet: method("UserGet", userGet, (access, { name }) => access.readUser(name)),
  UserList: method("UserList", userList, administrators),
  RoleGet: method("RoleGet", roleGet, (access, { role }) => access.readRole(role)),
  RoleList: method("RoleList", roleList, administrators),
} as const satisfies Partial<Record<MethodName, Method>>;

/** A request of etcd's API: its method, its message, and who makes it. */
export type EtcdCommand = readonly [method: keyof typeof COMMANDS, request: Uint8Array, user: Requester];
export type EtcdQuery = readonly [method: keyof typeof QUERIES, request: Uint8Array, user: Requester];
/** The revision after it, and its message without a header. */
export type EtcdResult = readonly [revision: number, response: Uint8Array];
/** What each of several commands has resulted in. For one that was refused it is the text of the EtcdError. */
export type EtcdResults = readonly (EtcdResult | string)[];

/**
 * etcd's keys, their history, and the leases, in the stores of the peers. What is refused is thrown as an EtcdError, before anything
 * is written. Requests that come in together are one command, an array of theirs.
 */
export default class EtcdMachine
  implements DurableStateMachine<EtcdCommand | readonly EtcdCommand[], EtcdResult | EtcdResults, EtcdQuery, EtcdResult>
{
  readonly durable = true;
  readonly [BORROWS_BYTES] = true;
  #index: KeyIndex | undefined;

  opened(state: StateReader): void {
    this.#index = readIndex(state);
  }

  apply(
    command: EtcdCommand | readonly EtcdCommand[],
    _context: Partial<ApplyContext>,
    state: StateWriter,
  ): EtcdResult | EtcdResults {
    const made = new NewVersions();
    const result = isOne(command)
      ? this.#write(command, state, made)
      : command.map((one) => this.#writeNext(one, state, made));
    made.write(state);
    return result;
  }

  query([name, request, user]: EtcdQuery, { get, entries }: StateReader): EtcdResult {
    return this.#run(QUERIES[name], request, user, { get, entries, put: refuse, delete: refuse }, new NewVersions());
  }

  #write([name, request, user]: EtcdCommand, state: StateWriter, made: NewVersions): EtcdResult {
    return this.#run(COMMANDS[name], request, user, state, made);
  }

  /** Carries out one of several commands. That it is refused does not concern the others. */
  #writeNext(command: EtcdCommand, state: StateWriter, made: NewVersions): EtcdResult | string {
    beginStep();
    try {
      return this.#write(command, state, made);
    } catch (error) {
      if (error instanceof EtcdError) return error.message;
      throw error;
    }
  }

  #run(run: Method, request: Uint8Array, user: Requester, state: StateWriter, made: NewVersions): EtcdResult {
    this.#index ??= readIndex(state);
    try {
      const response = run(new Transaction(this.#index, state, made), request, user);
      return [this.#index.revision, response];
    } catch (error) {
      // Nothing of what it has written stays, and the index may have more.
      if (!(error instanceof EtcdError)) this.#index = undefined;
      throw error;
    }
  }
}

function isOne(command: EtcdCommand | readonly EtcdCommand[]): command is EtcdCommand {
  return typeof command[0] === "string";
}

function refuse(): never {
  throw new Error("a query must not write");
}
