import type { Message } from "./messages.ts";
import { decode, tagsOf } from "./protobuf.ts";
import { EMPTY, FieldReader, writer } from "./protobuf-fields.ts";

/*
 * Specialized codecs for the messages on the path of every put. They match `decode` and `encode`, which are slower
 * because they look up each field by name.
 */

const PUT = tagsOf("PutRequest");
const KEY_VALUE = tagsOf("KeyValue");
const HEADER = tagsOf("ResponseHeader");
const RESPONSE = tagsOf("PutResponse");

/** Decodes a PutRequest. Its value shares memory with `bytes`. @throws EtcdError if the message is malformed. */
export function decodePut(bytes: Uint8Array): Message<"PutRequest"> {
  const put = {
    key: "",
    value: EMPTY as Uint8Array,
    lease: 0n,
    prev_kv: false,
    ignore_value: false,
    ignore_lease: false,
  };
  const reader = new FieldReader(bytes);
  while (reader.isBefore(bytes.length)) {
    const tag = reader.int();
    if (tag === PUT.key) put.key = reader.key();
    else if (tag === PUT.value) put.value = reader.bytes();
    else if (tag === PUT.lease) put.lease = reader.id();
    else if (tag === PUT.prev_kv) put.prev_kv = reader.int() !== 0;
    else if (tag === PUT.ignore_value) put.ignore_value = reader.int() !== 0;
    else if (tag === PUT.ignore_lease) put.ignore_lease = reader.int() !== 0;
    else return decode("PutRequest", bytes);
  }
  return put;
}

/** Reads a KeyValue from the store, without its value. */
export function decodeWithoutValue(bytes: Uint8Array): Omit<Message<"KeyValue">, "value"> {
  const kv = { key: "", create_revision: 0, mod_revision: 0, version: 0, lease: 0n };
  const reader = new FieldReader(bytes);
  while (reader.isBefore(bytes.length)) {
    const tag = reader.int();
    if (tag === KEY_VALUE.key) kv.key = reader.key();
    else if (tag === KEY_VALUE.create_revision) kv.create_revision = reader.int();
    else if (tag === KEY_VALUE.mod_revision) kv.mod_revision = reader.int();
    else if (tag === KEY_VALUE.version) kv.version = reader.int();
    else if (tag === KEY_VALUE.lease) kv.lease = reader.id();
    else reader.skip(tag);
  }
  return kv;
}

/** Encodes a KeyValue. The caller owns the result. */
export function encodeKeyValue({
  key,
  create_revision,
  mod_revision,
  version,
  value,
  lease,
}: Message<"KeyValue">): Uint8Array {
  writer.begin();
  if (lease !== 0n) writer.id(KEY_VALUE.lease, lease);
  if (value.length > 0) writer.bytes(KEY_VALUE.value, value);
  if (version !== 0) writer.int(KEY_VALUE.version, version);
  if (mod_revision !== 0) writer.int(KEY_VALUE.mod_revision, mod_revision);
  if (create_revision !== 0) writer.int(KEY_VALUE.create_revision, create_revision);
  if (key !== "") writer.key(KEY_VALUE.key, key);
  return writer.toBytes();
}

/**
 * Prepends a header to any response: it is always the first field.
 * @param ids the header's `cluster_id` and `member_id`, encoded.
 */
export function withHeader(ids: Uint8Array, revision: number, raft_term: number, response: Uint8Array): Uint8Array {
  writer.begin();
  writer.raw(response);
  if (raft_term !== 0) writer.int(HEADER.raft_term, raft_term);
  if (revision !== 0) writer.int(HEADER.revision, revision);
  writer.raw(ids);
  writer.enclose(RESPONSE.header, writer.length - response.length);
  return writer.toBytes();
}
