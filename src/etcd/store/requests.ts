import { refusal } from "../errors.ts";
import type { Message } from "../proto/messages.ts";
import { isWithin, type KeyRange } from "./key-index.ts";

/* What can be said of a request without looking at the keys. It is checked before the request is given to the cluster. */

type Operations = readonly Message<"RequestOp">[];

/** @throws EtcdError */
export function checkKey({ key }: { readonly key: string }): void {
  if (key === "") throw refusal("emptyKey");
}

/** @throws EtcdError */
export function checkPutRequest(request: Message<"PutRequest">): void {
  checkKey(request);
  if (request.ignore_value && request.value.length > 0) throw refusal("valueProvided");
  if (request.ignore_lease && request.lease !== 0n) throw refusal("leaseProvided");
}

/**
 * @param maxOperations the most compares and the most operations of each branch, with those of the transactions within it.
 * @returns whether it may put anything.
 * @throws EtcdError
 */
export function checkTxnRequest(request: Message<"TxnRequest">, maxOperations: number): boolean {
  checkOperations(request, maxOperations);
  // After that, since it may take long for many operations.
  return [request.success, request.failure].map(writesOf).some(({ puts }) => puts.size > 0);
}

function checkOperations({ compare, success, failure }: Message<"TxnRequest">, maxOperations: number): void {
  const count = Math.max(compare.length, success.length, failure.length);
  if (count > maxOperations) throw refusal("tooManyOps");
  for (const one of compare) checkKey(one);
  for (const { request_range, request_put, request_delete_range, request_txn } of [...success, ...failure]) {
    if (request_range !== undefined) checkKey(request_range);
    else if (request_put !== undefined) checkPutRequest(request_put);
    else if (request_delete_range !== undefined) checkKey(request_delete_range);
    else if (request_txn !== undefined) checkOperations(request_txn, maxOperations - count);
    else throw refusal("keyNotFound");
  }
}

/** What operations put and delete, those of both branches of a transaction within them too. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: KeyRange[];
}

/** @throws EtcdError when a key is put twice, or put and deleted. Only one of two branches is carried out, so they may share keys. */
function writesOf(operations: Operations): Writes {
  const puts = new Set<string>();
  const deletes: KeyRange[] = operations.flatMap(({ request_delete_range }) => request_delete_range ?? []);
  const add = (key: string, other?: ReadonlySet<string>) => {
    const isTwice = puts.has(key) && !other?.has(key);
    if (isTwice || deletes.some((range) => isWithin(key, range))) {
      throw refusal("duplicateKey");
    }
    puts.add(key);
  };
  for (const { request_txn } of operations) {
    if (request_txn === undefined) continue;
    const success = writesOf(request_txn.success);
    const failure = writesOf(request_txn.failure);
    for (const key of success.puts) add(key);
    for (const key of failure.puts) add(key, success.puts);
    deletes.push(...success.deletes, ...failure.deletes);
  }
  for (const { request_put } of operations) if (request_put !== undefined) add(request_put.key);
  return { puts, deletes };
}
