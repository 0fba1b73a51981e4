import { ownModule } from "../../home.ts";
import { beginStep } from "../../machine/clock/command-clock.ts";
import { BORROWS_BYTES } from "../../machine/offers.ts";
import { noteBuiltIn } from "../../machine/release/kinds.ts";
import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "../../machine/state-machine.ts";
import { EtcdError } from "./errors.ts";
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
  authStatus,
  countAuthChanges,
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
import type { KeyIndex } from "./store/key-index.ts";
import { checkKeptKey, checkLease, deleteRange, put, range } from "./store/kv.ts";
import {
  leaseGrant,
  leaseKeepAlive,
  leaseLeases,
  leaseRevoke,
  leasesPart,
  leaseTimeToLive,
  revocations,
} from "./store/leases.ts";
import { hashPart, versionsPart } from "./store/parts.ts";
import { PERMITS, type Permit } from "./store/permits.ts";
import { readIndex } from "./store/records.ts";
import { rangePage } from "./store/results.ts";
import { finish, type Steps } from "./store/steps.ts";
import { Suspended } from "./store/suspended.ts";
import { Transaction } from "./store/transaction.ts";
import { readOnlyTxn, txn } from "./store/txn.ts";
import { unversioned } from "./store/unversioned.ts";
import { NewVersions } from "./store/versions.ts";
import { View } from "./store/view.ts";
import { changes, eventSizes, eventsPage } from "./store/watch-events.ts";

/** The `machine` option for a cluster to be served by `serveEtcd`. */
export const etcdMachine: URL = ownModule("services/etcd/machine");

/** Executes a user's request. Request and response are encoded. */
type Method<Keys extends View> = (keys: Keys, request: Uint8Array, user: Requester) => Uint8Array;

/** A user's name; "" for an anonymous client, and null for the servers themselves, which may do anything. */
export type Requester = string | null;

function method<Name extends keyof typeof PERMITS, Keys extends View = View>(
  name: Name,
  run: (keys: Keys, request: Message<RequestOf<Name>>) => Fields<ResponseOf<Name>>,
): Method<Keys> {
  const [requestType, responseType] = METHODS[name];
  const permit = PERMITS[name] as Permit<Name>;
  return (keys, bytes, user) => {
    const request = decode<RequestOf<Name>>(requestType, bytes);
    if (needsPermit(keys, user)) permit(new Access(keys, user), request);
    return encode<ResponseOf<Name>>(responseType, run(keys, request));
  };
}

/** Like {@link method}, for a query whose work grows with the data. */
function longMethod<Name extends keyof typeof PERMITS>(
  name: Name,
  run: (view: View, request: Message<RequestOf<Name>>) => Steps<Fields<ResponseOf<Name>>>,
): (view: View, request: Uint8Array, user: Requester) => Steps<EtcdResult> {
  const [requestType, responseType] = METHODS[name];
  const permit = PERMITS[name] as Permit<Name>;
  return function* (view, bytes, user) {
    const request = decode<RequestOf<Name>>(requestType, bytes);
    if (needsPermit(view, user)) permit(new Access(view, user), request);
    const { inlineBytes } = view;
    const response = yield* run(view, request);
    return resultOf(view, encode<ResponseOf<Name>>(responseType, response, inlineBytes - view.inlineBytes || 0));
  };
}

function needsPermit({ index }: View, user: Requester): user is string {
  return index.isAuthEnabled && user !== null;
}

const COMMANDS = {
  // Not built with `method`, whose code all the others share, so that V8 specializes this function for puts.
  Put(transaction, bytes, user) {
    const request = decode("PutRequest", bytes);
    if (needsPermit(transaction, user)) PERMITS.Put(new Access(transaction, user), request);
    checkLease(transaction, request);
    checkKeptKey(transaction, request);
    const response = put(transaction, request);
    return response.prev_kv === undefined ? EMPTY : encode("PutResponse", response);
  },
  DeleteRange: method("DeleteRange", deleteRange),
  Txn: method("Txn", txn),
  Compact: method("Compact", compact),
  Purge: method("Purge", purge),
  LeaseGrant: method("LeaseGrant", leaseGrant),
  LeaseRevoke: method("LeaseRevoke", leaseRevoke),
  CountAuthChanges: method("CountAuthChanges", countAuthChanges),
  AuthEnable: method("AuthEnable", authEnable),
  AuthDisable: method("AuthDisable", authDisable),
  UserAdd: method("UserAdd", userAdd),
  UserDelete: method("UserDelete", userDelete),
  UserChangePassword: method("UserChangePassword", userChangePassword),
  UserGrantRole: method("UserGrantRole", userGrantRole),
  UserRevokeRole: method("UserRevokeRole", userRevokeRole),
  RoleAdd: method("RoleAdd", roleAdd),
  RoleDelete: method("RoleDelete", roleDelete),
  RoleGrantPermission: method("RoleGrantPermission", roleGrantPermission),
  RoleRevokePermission: method("RoleRevokePermission", roleRevokePermission),
} as const satisfies Partial<Record<MethodName, Method<Transaction>>>;

const LONG_QUERIES = {
  Range: longMethod("Range", range),
  RangePage: longMethod("RangePage", rangePage),
  Txn: longMethod("Txn", readOnlyTxn),
} as const;

const QUERIES = {
  LeaseTimeToLive: method("LeaseTimeToLive", leaseTimeToLive),
  LeaseLeases: method("LeaseLeases", leaseLeases),
  Revocations: method("Revocations", revocations),
  LeaseKeepAlive: method("LeaseKeepAlive", leaseKeepAlive),
  LeasesPart: method("LeasesPart", leasesPart),
  Changes: method("Changes", changes),
  EventSizes: method("EventSizes", eventSizes),
  EventsPage: method("EventsPage", eventsPage),
  HashPart: method("HashPart", hashPart),
  VersionsPart: method("VersionsPart", versionsPart),
  Status: method("Status", ({ index }) => ({ dbSize: index.bytes })),
  AuthStatus: method("AuthStatus", authStatus),
  Authorize: method("Authorize", () => ({})),
  Authenticate: method("Authenticate", authenticate),
  UserGet: method("UserGet", userGet),
  UserList: method("UserList", userList),
  RoleGet: method("RoleGet", roleGet),
  RoleList: method("RoleList", roleList),
  Size: method("Size", ({ index: { versions, bytes } }) => ({ versions, bytes })),
  Unversioned: method("Unversioned", unversioned),
} as const satisfies Partial<Record<MethodName, Method<View>>>;

/** A request: its method, message and user, and how many bytes of key-values its response may inline (default: all). */
type Request<Name> = readonly [method: Name, request: Uint8Array, user: Requester, inlineBytes?: number];
export type EtcdCommand = Request<keyof typeof COMMANDS>;
export type EtcdQuery = Request<keyof typeof QUERIES | keyof typeof LONG_QUERIES>;
/**
 * One step of a query; the result is null unless it was the last. Repeating the step with the same ticket continues the
 * query. With the ticket "" it is not retained, and a ticket without a query cancels it.
 */
export type EtcdStep = { readonly ticket: string; readonly query?: Request<keyof typeof LONG_QUERIES> };
/**
 * A gap in a response: how many bytes of the response follow it, its length, and the first RangePageRequest that fills
 * it.
 */
export type ResponseGap = readonly [fromEnd: number, bytes: number, request: Uint8Array];
/** The revision after the request, the response without its header, and the response's gaps. */
export type EtcdResult = readonly [revision: number, response: Uint8Array, gaps?: readonly ResponseGap[]];
/** The results of a batch of commands. A refused command yields the message of its EtcdError. */
export type EtcdResults = readonly (EtcdResult | string)[];

/**
 * etcd's keys, their history and the leases, kept in the peers' stores. A refusal is thrown as an EtcdError before
 * anything is written. Requests that arrive together are batched into one command, as an array.
 */
export default class EtcdMachine
  implements
    DurableStateMachine<
      EtcdCommand | readonly EtcdCommand[],
      EtcdResult | EtcdResults,
      EtcdQuery | EtcdStep,
      EtcdResult | null
    >
{
  readonly durable = true;
  readonly [BORROWS_BYTES] = true;
  #index: KeyIndex | undefined;
  #suspended = new Suspended<EtcdResult>();

  constructor() {
    noteBuiltIn("etcd");
  }

  opened(state: StateReader): void {
    this.#open(state);
  }

  apply(
    command: EtcdCommand | readonly EtcdCommand[],
    _context: Partial<ApplyContext>,
    state: StateWriter,
  ): EtcdResult | EtcdResults {
    const newVersions = new NewVersions();
    const result = isOne(command)
      ? this.#write(command, state, newVersions)
      : command.map((one) => this.#writeNext(one, state, newVersions));
    newVersions.write(state);
    return result;
  }

  query(query: EtcdQuery, state: StateReader): EtcdResult;
  query(query: EtcdQuery | EtcdStep, state: StateReader): EtcdResult | null;
  query(query: EtcdQuery | EtcdStep, state: StateReader): EtcdResult | null {
    if ("ticket" in query) return this.#step(query, state);
    const [name, request, user, inlineBytes] = query;
    const view = this.#view(state, inlineBytes);
    return isLong(name)
      ? finish(LONG_QUERIES[name](view, request, user))
      : resultOf(view, QUERIES[name](view, request, user));
  }

  #step({ ticket, query }: EtcdStep, state: StateReader): EtcdResult | null {
    if (query === undefined) {
      this.#suspended.forget(ticket);
      return null;
    }
    const [name, request, user, inlineBytes] = query;
    return (
      this.#suspended.step(ticket, () => LONG_QUERIES[name](this.#view(state, inlineBytes), request, user)) ?? null
    );
  }

  #view(state: StateReader, inlineBytes = ALL): View {
    return new View(this.#index ?? this.#open(state), state, inlineBytes);
  }

  #open(state: StateReader): KeyIndex {
    // Let the old index be collected while the new one is built.
    this.#index = undefined;
    this.#suspended = new Suspended();
    this.#index = readIndex(state);
    return this.#index;
  }

  #write(
    [name, request, user, inlineBytes = ALL]: EtcdCommand,
    state: StateWriter,
    newVersions: NewVersions,
  ): EtcdResult {
    const transaction = new Transaction(this.#index ?? this.#open(state), state, inlineBytes, newVersions);
    try {
      return resultOf(transaction, COMMANDS[name](transaction, request, user));
    } catch (error) {
      // The entry's writes are rolled back, so the index may be ahead of the store.
      if (!(error instanceof EtcdError)) this.#index = undefined;
      throw error;
    }
  }

  /** Applies one command of a batch. Its refusal does not affect the others. */
  #writeNext(command: EtcdCommand, state: StateWriter, newVersions: NewVersions): EtcdResult | string {
    beginStep();
    try {
      return this.#write(command, state, newVersions);
    } catch (error) {
      if (error instanceof EtcdError) return error.message;
      throw error;
    }
  }
}

const ALL = Number.POSITIVE_INFINITY;

function resultOf({ revision, gaps }: View, response: Uint8Array): EtcdResult {
  if (gaps === undefined) return [revision, response];
  return [revision, response, gaps.map(([{ fromEnd, bytes }, request]) => [fromEnd, bytes, request])];
}

function isLong(name: string): name is keyof typeof LONG_QUERIES {
  return name in LONG_QUERIES;
}

function isOne(command: EtcdCommand | readonly EtcdCommand[]): command is EtcdCommand {
  return typeof command[0] === "string";
}
