import type { Message } from "../proto/messages.ts";
import type { Access } from "./access.ts";

/* What a user must be allowed for each request to the keys. All throw an EtcdError when the user may not. */

export function permitPut(access: Access, { key, lease, prev_kv }: Message<"PutRequest">): void {
  access.write({ key, range_end: "" });
  access.lease(lease);
  if (prev_kv) access.read({ key, range_end: "" });
}

export function permitDeleteRange(access: Access, request: Message<"DeleteRangeRequest">): void {
  access.write(request);
  if (request.prev_kv) access.read(request);
}

/** Both branches must be allowed, since a refusal would tell which is carried out. */
export function permitTxn(access: Access, { compare, success, failure }: Message<"TxnRequest">): void {
  for (const one of compare) access.read(one);
  for (const { request_range, request_put, request_delete_range, request_txn } of [...success, ...failure]) {
    if (request_range !== undefined) access.read(request_range);
    if (request_put !== undefined) permitPut(access, request_put);
    if (request_delete_range !== undefined) permitDeleteRange(access, request_delete_range);
    if (request_txn !== undefined) permitTxn(access, request_txn);
  }
}
