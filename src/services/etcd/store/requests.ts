import { refusal } from "../errors.ts";
import { ENUMS, type Message } from "../proto/messages.ts";
import { checkConflicts } from "./txn-conflicts.ts";

/* Stateless validation of requests, which runs before they are sent to the cluster. */

/** @throws EtcdError */
export function checkKey({ key }: { readonly key: string }): void {
  if (key === "") throw refusal("emptyKey");
}

/** @throws EtcdError */
export function checkRangeRequest(request: Message<"RangeRequest">): void {
  checkKey(request);
  const isValid = ENUMS.SortOrder.includes(request.sort_order) && ENUMS.SortTarget.includes(request.sort_target);
  if (!isValid) throw refusal("invalidSortOption");
}

/** @throws EtcdError */
export function checkPutRequest(request: Message<"PutRequest">): void {
  checkKey(request);
  if (request.ignore_value && request.value.length > 0) throw refusal("valueProvided");
  if (request.ignore_lease && request.lease !== 0n) throw refusal("leaseProvided");
}

/** What either branch of a transaction may do. */
export interface TxnTraits {
  hasPuts: boolean;
  /** Whether it names ranges of keys, so that its work grows with the data. */
  hasRanges: boolean;
}

/**
 * @param maxOperations the limit on the compares, and on each branch's operations, including those of nested
 * transactions.
 * @throws EtcdError
 */
export function checkTxnRequest(request: Message<"TxnRequest">, maxOperations: number): TxnTraits {
  const traits = { hasPuts: false, hasRanges: false };
  checkOperations(request, maxOperations, traits);
  if (traits.hasPuts) checkConflicts(request);
  return traits;
}

function checkOperations(request: Message<"TxnRequest">, maxOperations: number, traits: TxnTraits): void {
  const { compare, success, failure } = request;
  const count = Math.max(compare.length, success.length, failure.length);
  if (count > maxOperations) throw refusal("tooManyOps");
  for (const one of compare) {
    checkKey(one);
    traits.hasRanges ||= one.range_end !== "";
  }
  for (const { request_range, request_put, request_delete_range, request_txn } of [...success, ...failure]) {
    if (request_range !== undefined) checkRangeRequest(request_range);
    else if (request_put !== undefined) checkPutRequest(request_put);
    else if (request_delete_range !== undefined) checkKey(request_delete_range);
    else if (request_txn !== undefined) checkOperations(request_txn, maxOperations - count, traits);
    else throw refusal("keyNotFound");
    traits.hasPuts ||= request_put !== undefined;
    traits.hasRanges ||= Boolean((request_range ?? request_delete_range)?.range_end);
  }
}
