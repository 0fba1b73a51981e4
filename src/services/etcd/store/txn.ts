import { compareBytes } from "../../../base/bytes/bytes.ts";
import { reportProgress } from "../../../machine/clock/command-clock.ts";
import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import type { Version } from "./key-history.ts";
import { checkKeptKey, checkLease, checkRevision, deleteRange, put, range } from "./kv.ts";
import { finish, type Steps } from "./steps.ts";
import type { Transaction } from "./transaction.ts";
import type { View } from "./view.ts";

/*
 * The Txn request: compares, and two branches of operations, one of which is executed. An operation may itself be a
 * Txn.
 */

/** A request whose compares have been evaluated. */
interface Branch {
  readonly succeeded: boolean;
  readonly operations: readonly (Message<"RequestOp"> | Branch)[];
}

/**
 * Applies a request atomically: if it throws, nothing has changed. All compares, including nested ones, see the keys as
 * they were before the transaction.
 * @throws EtcdError
 */
export function txn(transaction: Transaction, request: Message<"TxnRequest">): Fields<"TxnResponse"> {
  const branch = choose(transaction, request);
  check(transaction, branch);
  return execute(transaction, branch);
}

/** Whether a request can only read, and so needs no log entry. */
export function isReadOnly({ success, failure }: Message<"TxnRequest">): boolean {
  return [...success, ...failure].every(({ request_range }) => request_range !== undefined);
}

/** Answers a request that {@link isReadOnly}. @throws EtcdError; Error for any other request. */
export function* readOnlyTxn(view: View, request: Message<"TxnRequest">): Steps<Fields<"TxnResponse">> {
  const succeeded = yield* allHold(view, request.compare);
  const ranges = (succeeded ? request.success : request.failure).map(({ request_range }) => {
    if (request_range === undefined) throw new Error("a query must not write");
    checkRange(view, request_range);
    return request_range;
  });
  const responses: Fields<"ResponseOp">[] = [];
  for (const one of ranges) {
    const response = yield* range(view, one);
    responses.push({ response_range: withHeader(view, response) });
    if (view.meter.spend(response.count ?? 0)) yield;
  }
  return { succeeded, responses };
}

function choose(view: View, { compare, success, failure }: Message<"TxnRequest">): Branch {
  const succeeded = finish(allHold(view, compare));
  const operations = (succeeded ? success : failure).map((operation) =>
    operation.request_txn === undefined ? operation : choose(view, operation.request_txn),
  );
  return { succeeded, operations };
}

/** Whether each compare is true of every key in its range. */
function* allHold(view: View, compares: readonly Message<"Compare">[]): Steps<boolean> {
  for (const compare of compares) {
    const isOfValue = compare.target === "VALUE";
    const versions = view.index.within(compare, view.position);
    // A missing key's numbers are 0. It has no value, so every value compare fails.
    if (versions.length === 0 && (isOfValue || !isTrue(compare, order(view, MISSING, compare)))) return false;
    for (const version of versions) {
      if (!isTrue(compare, order(view, version, compare))) return false;
      if (isOfValue ? view.spendOnRead(version) : view.meter.spend(1)) yield;
    }
  }
  return true;
}

const MISSING: Version = {
  key: "",
  create_revision: 0,
  mod_revision: 0,
  version: 0,
  lease: 0n,
  bytes: 0,
  change: 0,
  record: "",
  place: 0,
};
const FIELDS = { VERSION: "version", CREATE: "create_revision", MOD: "mod_revision", LEASE: "lease" } as const;

/** Negative if the version's field is less than the compare's operand. */
function order(view: View, version: Version, compare: Message<"Compare">): number {
  if (compare.target === "VALUE") return compareBytes(view.value(version), compare.value);
  const field = FIELDS[compare.target];
  // Lease ids are signed.
  const [found, expected] =
    field === "lease"
      ? [BigInt.asIntN(64, version.lease), BigInt.asIntN(64, compare.lease)]
      : [version[field], compare[field]];
  if (found === expected) return 0;
  return found < expected ? -1 : 1;
}

function isTrue({ result }: Message<"Compare">, order: number): boolean {
  if (result === "EQUAL") return order === 0;
  if (result === "NOT_EQUAL") return order !== 0;
  if (result === "LESS") return order < 0;
  // As in etcd, an unknown operator evaluates to true.
  return result !== "GREATER" || order > 0;
}

/** As in etcd, all puts are checked before any range. @throws EtcdError if an operation cannot be executed. */
function check(view: View, branch: Branch): void {
  const operations = flatten(branch, []);
  for (const { request_put } of operations) {
    if (request_put === undefined) continue;
    checkKeptKey(view, request_put);
    checkLease(view, request_put);
  }
  for (const { request_range } of operations) if (request_range !== undefined) checkRange(view, request_range);
}

function flatten({ operations }: Branch, all: Message<"RequestOp">[]): Message<"RequestOp">[] {
  for (const operation of operations) {
    if ("operations" in operation) flatten(operation, all);
    else all.push(operation);
  }
  return all;
}

/** In a transaction, etcd treats a negative revision as compacted. */
function checkRange(view: View, { revision }: Message<"RangeRequest">): void {
  if (revision < 0 && revision < view.index.compacted) throw refusal("compacted");
  checkRevision(view, revision);
}

function execute(transaction: Transaction, { succeeded, operations }: Branch): Fields<"TxnResponse"> {
  const responses = operations.map((operation): Fields<"ResponseOp"> => {
    if ("operations" in operation) return { response_txn: { ...execute(transaction, operation), header: {} } };
    const { request_range, request_put, request_delete_range } = operation;
    reportProgress();
    if (request_range !== undefined)
      return { response_range: withHeader(transaction, finish(range(transaction, request_range))) };
    if (request_put !== undefined) return { response_put: withHeader(transaction, put(transaction, request_put)) };
    if (request_delete_range === undefined) return {};
    return { response_delete_range: withHeader(transaction, deleteRange(transaction, request_delete_range)) };
  });
  return { succeeded, responses };
}

function withHeader<Response extends object>({ revision }: View, response: Response) {
  return { ...response, header: { revision } };
}
