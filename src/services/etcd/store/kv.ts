import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { tagsOf } from "../proto/protobuf.ts";
import { after } from "./key-history.ts";
import { resultsOf } from "./results.ts";
import { select } from "./selection.ts";
import { type Steps, WORK } from "./steps.ts";
import type { Transaction } from "./transaction.ts";
import type { View } from "./view.ts";

/* The Range, Put and DeleteRange requests, alone or as operations of a Txn. */

const KVS = tagsOf("RangeResponse").kvs;
const PREV_KV = tagsOf("PutResponse").prev_kv;
const PREV_KVS = tagsOf("DeleteRangeResponse").prev_kvs;

/** @throws EtcdError if the revision cannot be read. 0 means the current revision. */
export function checkRevision({ index, revision: current }: View, revision: number): void {
  if (revision > current) throw refusal("futureRevision");
  if (revision > 0 && revision < index.compacted) throw refusal("compacted");
}

export function* range(view: View, request: Message<"RangeRequest">): Steps<Fields<"RangeResponse">> {
  const { revision, limit } = request;
  checkRevision(view, revision);
  const position = revision > 0 ? after(revision) : view.position;
  // The count ignores the limit and the filters.
  const count = view.index.count(request, position);
  if (request.count_only) return { count };
  const selected = limit > 0 && request.sort_target === "KEY" ? Math.min(limit, count) : count;
  if (view.meter.spend(selected * WORK.selection)) yield;
  const versions = yield* select(view, request, position);
  const more = limit > 0 && versions.length > limit;
  if (more) versions.pop();
  return { kvs: resultsOf(view, versions, request, position, KVS), more, count };
}

/** @throws EtcdError when the lease is missing. */
export function checkLease({ index }: View, { lease }: Message<"PutRequest">): void {
  if (lease !== 0n && !index.leases.has(lease)) throw refusal("leaseNotFound");
}

/** @throws EtcdError if the request keeps the value or lease of a key that does not exist. */
export function checkKeptKey({ index }: View, { key, ignore_value, ignore_lease }: Message<"PutRequest">): void {
  if ((ignore_value || ignore_lease) && index.at(key) === undefined) throw refusal("keyNotFound");
}

/** Applies a request that has passed {@link checkLease} and {@link checkKeptKey}. */
export function put(transaction: Transaction, request: Message<"PutRequest">): Fields<"PutResponse"> {
  const { key, ignore_value, ignore_lease } = request;
  const before = transaction.index.at(key);
  if (before === undefined) {
    transaction.put(key, request.value, request.lease, undefined);
    return {};
  }
  const prev_kv = request.prev_kv
    ? resultsOf(transaction, [before], { key }, transaction.position, PREV_KV)[0]
    : undefined;
  const value = ignore_value ? transaction.value(before) : request.value;
  transaction.put(key, value, ignore_lease ? before.lease : request.lease, before);
  return { prev_kv };
}

export function deleteRange(
  transaction: Transaction,
  { prev_kv, ...keys }: Message<"DeleteRangeRequest">,
): Fields<"DeleteRangeResponse"> {
  const versions = transaction.index.within(keys);
  const prev_kvs = prev_kv ? resultsOf(transaction, versions, keys, transaction.position, PREV_KVS) : [];
  for (const { key } of versions) transaction.delete(key);
  return { deleted: versions.length, prev_kvs };
}
