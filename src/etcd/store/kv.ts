import { refusal } from "../errors.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";
import type { Version } from "./key-index.ts";
import type { Transaction } from "./transaction.ts";

/* The requests Range, Put and DeleteRange, alone or as operations of a Txn. */

/** @throws EtcdError when the revision cannot be read. 0 is the present. */
export function checkRevision({ index }: Pick<Transaction, "index">, revision: number): void {
  if (revision > index.revision) throw refusal("futureRevision");
  if (revision > 0 && revision < index.compacted) throw refusal("compacted");
}

export function range(transaction: Transaction, request: Message<"RangeRequest">): Fields<"RangeResponse"> {
  const { revision, limit, count_only, keys_only } = request;
  checkRevision(transaction, revision);
  const all = transaction.index.within(request, revision > 0 ? revision : undefined);
  // It comes before the limit and the filters.
  const count = all.length;
  if (count_only) return { count };
  const found = sort(transaction, filter(all, request), request);
  const more = limit > 0 && found.length > limit;
  const kvs = (more ? found.slice(0, limit) : found).map((version) =>
    keys_only ? encode("KeyValue", version) : transaction.message(version),
  );
  return { kvs, more, count };
}

function filter(versions: Version[], request: Message<"RangeRequest">): Version[] {
  const { min_mod_revision, max_mod_revision, min_create_revision, max_create_revision } = request;
  if (min_mod_revision + max_mod_revision + min_create_revision + max_create_revision === 0) return versions;
  return versions.filter(
    ({ mod_revision, create_revision }) =>
      mod_revision >= min_mod_revision &&
      (max_mod_revision === 0 || mod_revision <= max_mod_revision) &&
      create_revision >= min_create_revision &&
      (max_create_revision === 0 || create_revision <= max_create_revision),
  );
}

const SORT_FIELDS = { VERSION: "version", CREATE: "create_revision", MOD: "mod_revision" } as const;

/** @param versions in the order of their keys. */
function sort(
  transaction: Transaction,
  versions: Version[],
  { sort_target, sort_order }: Message<"RangeRequest">,
): Version[] {
  const sign = sort_order === "DESCEND" ? -1 : 1;
  if (sort_target === "KEY") return sign < 0 ? versions.reverse() : versions;
  if (sort_target !== "VALUE") {
    const field = SORT_FIELDS[sort_target];
    return versions.sort((one, other) => sign * (one[field] - other[field]));
  }
  return versions
    .map((version) => ({ version, value: transaction.value(version) }))
    .sort((one, other) => sign * Buffer.compare(one.value, other.value))
    .map(({ version }) => version);
}

/** @throws EtcdError when the lease is missing, or the key whose value or lease is to stay. */
export function checkPut(transaction: Transaction, request: Message<"PutRequest">): void {
  const { key, lease, ignore_value, ignore_lease } = request;
  if ((ignore_value || ignore_lease) && transaction.index.at(key) === undefined) throw refusal("keyNotFound");
  if (lease !== 0n && !transaction.index.leases.has(lease)) throw refusal("leaseNotFound");
}

/** Carries out a request that {@link checkPut} lets pass. */
export function put(transaction: Transaction, request: Message<"PutRequest">): Fields<"PutResponse"> {
  const { key, ignore_value, ignore_lease } = request;
  const before = transaction.index.at(key);
  if (before === undefined) {
    transaction.put(key, request.value, request.lease, undefined);
    return {};
  }
  const prev_kv = request.prev_kv ? transaction.message(before) : undefined;
  const value = ignore_value ? transaction.value(before) : request.value;
  transaction.put(key, value, ignore_lease ? before.lease : request.lease, before);
  return { prev_kv };
}

export function deleteRange(
  transaction: Transaction,
  request: Message<"DeleteRangeRequest">,
): Fields<"DeleteRangeResponse"> {
  const versions = transaction.index.within(request);
  const prev_kvs = request.prev_kv ? versions.map((version) => transaction.message(version)) : [];
  for (const { key } of versions) transaction.delete(key);
  return { deleted: versions.length, prev_kvs };
}
