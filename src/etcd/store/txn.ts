import type { Fields, Message } from "../proto/messages.ts";
import type { Version } from "./key-index.ts";
import { checkPut, checkRevision, deleteRange, put, range } from "./kv.ts";
import type { Transaction } from "./transaction.ts";

/* The request Txn: compares, and operations of which one branch is carried out. An operation may be a Txn itself. */

/** A request whose compares were made. */
interface Branch {
  readonly succeeded: boolean;
  readonly operations: readonly (Message<"RequestOp"> | Branch)[];
}

/**
 * Carries out all of a request, or nothing of it when it throws. All compares, those within operations too, see the keys as they were
 * before.
 * @throws EtcdError
 */
export function txn(transaction: Transaction, request: Message<"TxnRequest">): Fields<"TxnResponse"> {
  const branch = choose(transaction, request);
  check(transaction, branch);
  return carryOut(transaction, branch);
}

/** Whether a request can only read, and so needs no place in the log. */
export function isReadOnly({ success, failure }: Message<"TxnRequest">): boolean {
  return [...success, ...failure].every(({ request_range }) => request_range !== undefined);
}

function choose(transaction: Transaction, { compare, success, failure }: Message<"TxnRequest">): Branch {
  const succeeded = compare.every((one) => holds(transaction, one));
  const operations = (succeeded ? success : failure).map((operation) =>
    operation.request_txn === undefined ? operation : choose(transaction, operation.request_txn),
  );
  return { succeeded, operations };
}

/** Whether a compare is true of every key in its range. */
function holds(transaction: Transaction, compare: Message<"Compare">): boolean {
  const versions = transaction.index.within(compare);
  if (versions.length > 0) return versions.every((version) => isTrue(compare, order(transaction, version, compare)));
  // The numbers of a missing key are 0. It has no value, so no compare of that is true.
  return compare.target !== "VALUE" && isTrue(compare, order(transaction, MISSING, compare));
}

const MISSING: Version = {
  key: "",
  create_revision: 0,
  mod_revision: 0,
  version: 0,
  lease: 0n,
  bytes: 0,
  record: "",
  place: 0,
};
const FIELDS = { VERSION: "version", CREATE: "create_revision", MOD: "mod_revision", LEASE: "lease" } as const;

/** Below 0: what the version has is less than what the compare has. */
function order(transaction: Transaction, version: Version, compare: Message<"Compare">): number {
  if (compare.target === "VALUE") return Buffer.compare(transaction.value(version), compare.value);
  const field = FIELDS[compare.target];
  if (version[field] === compare[field]) return 0;
  return version[field] < compare[field] ? -1 : 1;
}

function isTrue({ result }: Message<"Compare">, order: number): boolean {
  if (result === "EQUAL") return order === 0;
  if (result === "NOT_EQUAL") return order !== 0;
  return result === "LESS" ? order < 0 : order > 0;
}

/** @throws EtcdError when an operation cannot be carried out. */
function check(transaction: Transaction, { operations }: Branch): void {
  for (const operation of operations) {
    if ("operations" in operation) check(transaction, operation);
    else if (operation.request_put !== undefined) checkPut(transaction, operation.request_put);
    else if (operation.request_range !== undefined) checkRevision(transaction, operation.request_range.revision);
  }
}

function carryOut(transaction: Transaction, { succeeded, operations }: Branch): Fields<"TxnResponse"> {
  /** The revision is that of the changes under way, once there are any. */
  const withHeader = <Response extends object>(response: Response) => ({
    ...response,
    header: { revision: transaction.index.revision },
  });
  const responses = operations.map((operation): Fields<"ResponseOp"> => {
    if ("operations" in operation) return { response_txn: withHeader(carryOut(transaction, operation)) };
    const { request_range, request_put, request_delete_range } = operation;
    if (request_range !== undefined) return { response_range: withHeader(range(transaction, request_range)) };
    if (request_put !== undefined) return { response_put: withHeader(put(transaction, request_put)) };
    if (request_delete_range === undefined) return {};
    return { response_delete_range: withHeader(deleteRange(transaction, request_delete_range)) };
  });
  return { succeeded, responses };
}
