import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Fields, MessageName } from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { PROTO } from "../client.ts";

const api = loadSync(PROTO, { keepCase: true, longs: String, enums: String, defaults: false });

function methodOf(service: string, name: string): MethodDefinition<object, object> {
  const found = (api[`etcdserverpb.${service}`] as ServiceDefinition)[name];
  if (found === undefined) throw new Error(`there is no method ${name}`);
  return found;
}

const KEY = "k\0\xff";
const VALUE = Buffer.from([0, 1, 255]);

const REQUESTS: readonly [service: string, method: string, type: MessageName, message: object][] = [
  ["KV", "Put", "PutRequest", { key: KEY, value: VALUE, lease: 2n ** 63n - 1n, prev_kv: true }],
  ["KV", "Range", "RangeRequest", { key: KEY, range_end: "\0", limit: 300, revision: 2 ** 40, sort_order: "DESCEND" }],
  [
    "KV",
    "Txn",
    "TxnRequest",
    {
      compare: [{ result: "NOT_EQUAL", target: "MOD", key: KEY, mod_revision: 128, range_end: "z" }],
      success: [
        { request_txn: { failure: [{ request_range: { key: "a" } }] } },
        { request_put: { key: "b", value: Buffer.alloc(20_000, 1) } },
      ],
    },
  ],
  [
    "Watch",
    "Watch",
    "WatchRequest",
    { create_request: { key: "a", filters: ["NOPUT", "NODELETE"], watch_id: 2n ** 63n - 1n } },
  ],
  ["Watch", "Watch", "WatchRequest", { progress_request: {} }],
];

describe("the messages of a put, field by field", () => {
  const SEEDED = { seed: 1, numRuns: 500 };
  const bytes = fc.uint8Array({ maxLength: 200, size: "max" });
  const key = bytes.map((some) => Buffer.from(some).toString("latin1"));
  const int = fc.oneof(fc.constantFrom(0, 127, 128, 2 ** 31 - 1, 2 ** 31), fc.nat(), fc.maxSafeNat());
  const lease = fc.oneof(fc.constant(0n), fc.bigInt(0n, 2n ** 64n - 1n));

  it("survive encoding and decoding", async () => {
    const flag = fc.boolean();
    const value = bytes.map((some) => Buffer.from(some));
    const put = fc.record({ key, value, lease, prev_kv: flag, ignore_value: flag, ignore_lease: flag });
    const version = fc.record({ key, create_revision: int, mod_revision: int, version: int, value, lease });
    const same = fc.property(put, version, (request, kv) => {
      expect(decode("PutRequest", encode("PutRequest", request))).toEqual(request);
      expect(decode("KeyValue", encode("KeyValue", kv))).toEqual(kv);
    });
    await fc.assert(same, SEEDED);
  });

  it("keep the bytes that stores have", () => {
    const kv = { key: KEY, create_revision: 2, mod_revision: 300, version: 1, value: VALUE, lease: 7n };
    expect(encode("KeyValue", kv).toString("hex")).toBe("0a036b00ff100218ac0220012a030001ff3007");
    const deleted = { ...kv, create_revision: 0, version: 0, value: new Uint8Array(), lease: 0n };
    expect(encode("KeyValue", deleted).toString("hex")).toBe("0a036b00ff18ac02");
  });
});

describe("the encoding of messages", () => {
  it.each(REQUESTS)("is that of etcd: %s %s", (service, method, type, message) => {
    const ours = encode(type, message as Fields<MessageName>);
    const { requestSerialize, requestDeserialize } = methodOf(service, method);
    const theirs = requestSerialize(requestDeserialize(ours));
    expect(decode(type, theirs)).toEqual(decode(type, ours));
    expect(decode(type, ours)).toMatchObject(message);
  });

  it("keeps a message that is given as bytes", () => {
    const kv = { key: "a", value: VALUE, mod_revision: 5 };
    const given = encode("RangeResponse", { kvs: [encode("KeyValue", kv)], count: 1 });
    expect(given).toEqual(encode("RangeResponse", { kvs: [kv], count: 1 }));
  });

  it("leaves out fields that it does not know", () => {
    const member = encode("Member", { ID: 5n, name: "p1", peerURLs: ["a", "b"], isLearner: true });
    expect(decode("MemberListRequest", member)).toEqual({});
    expect(decode("LeaseRevokeRequest", member)).toEqual({ ID: 5n });
  });

  it("refuses bytes that are no message", () => {
    const message = encode("PutRequest", { key: "abc", value: VALUE });
    for (let length = 1; length < message.length; length++) {
      // The end of a field is the end of a shorter message.
      if (length !== 5) expect(() => decode("PutRequest", message.subarray(0, length))).toThrow(/message/);
    }
    expect(() => decode("PutRequest", Buffer.alloc(20, 0xff))).toThrow();
  });
});
