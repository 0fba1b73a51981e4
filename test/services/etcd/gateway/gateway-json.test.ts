import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { fromJson } from "../../../../src/services/etcd/gateway/json-in.ts";
import { toJson } from "../../../../src/services/etcd/gateway/json-out.ts";
import { longJson, WINDOW_BYTES } from "../../../../src/services/etcd/gateway/long-json.ts";
import { RequestSplitter } from "../../../../src/services/etcd/gateway/request-splitter.ts";
import type { Fields, MessageName } from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";

const SEEDED = { seed: 1 };

const read = <Name extends MessageName>(type: Name, text: string) => decode(type, fromJson(type, text));

function* cut(bytes: Buffer, sizes: readonly number[]): Generator<Buffer> {
  for (let at = 0, part = 0; at < bytes.length; part++) {
    const size = sizes[part % sizes.length] ?? 1;
    yield bytes.subarray(at, at + size);
    at += size;
  }
}

describe("requests in JSON", () => {
  it("are well-formed exactly when JSON.parse says so", async () => {
    const succeeds = (act: () => unknown) => {
      try {
        return act() !== false;
      } catch {
        return false;
      }
    };
    const edit = fc.constantFrom("", ...'{}[]",:\\ \n-.0e1tn');
    const property = fc.property(fc.json(), fc.nat(), fc.nat(1), edit, (json, position, removed, added) => {
      const at = position % json.length;
      const text = json.slice(0, at) + added + json.slice(at + removed);
      // With the large number, another parser reads the request.
      for (const request of [`{"x":${text}}`, `{"limit":9007199254740993,"x":${text}}`]) {
        expect(succeeds(() => fromJson("RangeRequest", request))).toBe(succeeds(() => JSON.parse(request)));
      }
    });
    await fc.assert(property, { ...SEEDED, numRuns: 2_000 });
  });

  it("have exact integers of 64 bits, signed for leases and unsigned for members", () => {
    expect(read("LeaseRevokeRequest", '{"ID":9223372036854775807}').ID).toBe(2n ** 63n - 1n);
    expect(read("LeaseRevokeRequest", '{"ID":-9223372036854775808}').ID).toBe(2n ** 63n);
    expect(read("AlarmRequest", '{"memberID":"18446744073709551615"}').memberID).toBe(2n ** 64n - 1n);
    expect(read("RangeRequest", '{"limit":"9223372036854775807"}').limit).toBeGreaterThan(0);
    expect(read("LeaseGrantRequest", '{"TTL":10.0}').TTL).toBe(10);
    const bytes = encode("LeaseGrantResponse", { header: { member_id: 2n ** 64n - 5n }, ID: 2n ** 64n - 5n });
    expect(toJson("LeaseGrantResponse", bytes)).toBe('{"header":{"member_id":"18446744073709551611"},"ID":"-5"}');
  });

  it("may have a byte order mark, line breaks in base64, nulls and any unknown names", () => {
    const unknown = '"__proto__":{"key":"Yg=="},"constructor":[1],"toString":"x"';
    expect(read("RangeRequest", `\ufeff{"key":"YQ\\r\\n==",${unknown},"limit":null}`).key).toBe("a");
    expect(read("RequestOp", '{"request_put":null,"requestRange":{}}').request_range).toBeDefined();
  });

  const MANY = 1_000_000;
  it.each<[string, MessageName, string, RegExp]>([
    ["a string that was cut off", "RangeRequest", `{"key":"${'\\"'.repeat(MANY)}`, /Unterminated string/],
    ["a huge number", "RangeRequest", `{"limit":${"9".repeat(3 * MANY)}}`, /range of int64/],
    ["a huge id", "LeaseRevokeRequest", `{"ID":"${"9".repeat(3 * MANY)}"}`, /range of int64/],
    ["a lease beyond int64", "LeaseRevokeRequest", '{"ID":"9223372036854775808"}', /range of int64/],
    ["a negative member", "AlarmRequest", '{"memberID":-1}', /range of uint64/],
    ["a fraction", "RangeRequest", '{"limit":1.5}', /must be an integer/],
    ["an array for a number", "RangeRequest", '{"limit":[1]}', /"limit" must be an integer .*, got an array/],
    ["a number for bytes", "RangeRequest", '{"key":1234567890123456}', /"key" must be a string, got 1234567890123456/],
    ["null for an enum", "WatchCreateRequest", '{"filters":[null]}', /one of NOPUT, NODELETE/],
    ["deep transactions", "TxnRequest", '{"success":[{"request_txn":'.repeat(100_000), /1000 levels/],
    ["deep unknown fields", "RangeRequest", `{"x":${"[".repeat(MANY)}`, /1000 levels/],
    ["unpadded base64", "RangeRequest", '{"key":"YQ"}', /illegal base64 data at input byte 0/],
    ["URL-safe base64", "RangeRequest", `{"key":"${"-_".repeat(MANY)}"}`, /illegal base64 data at input byte 0/],
    ["two operations", "RequestOp", '{"request_range":{},"request_put":{}}', /both "request_range" and "request_put"/],
    ["two targets", "Compare", '{"version":1,"lease":1}', /both "version" and "lease"/],
    ["two requests", "RangeRequest", "{}{}", /after JSON/],
    ["an array for the request", "RangeRequest", "[]", /"RangeRequest" must be an object, got an array/],
    ["an object for a list", "TxnRequest", '{"success":{}}', /"success" must be an array, got an object/],
    ["a string for a boolean", "RangeRequest", '{"keys_only":"true"}', /must be true or false, got "true"/],
    ["a huge number that was cut off", "RangeRequest", `{"limit":${"9".repeat(MANY)}.`, /JSON/],
  ])("are refused with a short text for %s", (_, type, text, message) => {
    expect(() => fromJson(type, text)).toThrow(message);
    expect(() => fromJson(type, text)).toThrow(/^.{1,300}$/);
  });
});

describe("the requests of a stream", () => {
  it("are found wherever the body is cut", async () => {
    const objects = fc.array(fc.dictionary(fc.string({ unit: fc.constantFrom(...'{}"\\ä') }), fc.jsonValue()));
    const sizes = fc.array(fc.integer({ min: 1, max: 30 }));
    const property = fc.property(objects, sizes, fc.constantFrom("", "\r\n"), (given, cuts, between) => {
      const budget = { timeoutMs: 60_000, maxBytes: 1e6, freeBytes: 1e6 };
      const splitter = new RequestSplitter(budget, () => {});
      const texts = given.map((object) => JSON.stringify(object));
      const chunks = [...cut(Buffer.from(`\ufeff${texts.join(between)}`), cuts)];
      expect(chunks.flatMap((chunk) => [...splitter.split(chunk)])).toEqual(texts);
      expect(budget.freeBytes).toBe(1e6);
    });
    await fc.assert(property, SEEDED);
  });

  it("are limited one by one, and together while they are incomplete", () => {
    const budget = { timeoutMs: 60_000, maxBytes: 100, freeBytes: 150 };
    const [one, other] = [new RequestSplitter(budget, () => {}), new RequestSplitter(budget, () => {})];
    const start = Buffer.from("{".padEnd(60));
    expect([...one.split(start)]).toEqual([]);
    expect(() => [...other.split(start)]).toThrow("too many requests");
    expect(() => [...one.split(start)]).toThrow("request is too large");
    one.release();
    expect(budget.freeBytes).toBe(150);
  });
});

describe("long responses", () => {
  const size = fc.oneof(fc.nat(200), fc.integer({ min: WINDOW_BYTES - 40, max: WINDOW_BYTES + 10 }), fc.nat(150_000));
  const kv = fc.record({
    key: fc.string(),
    value: size.map((length) => Buffer.alloc(length, "\x01\xfe value")),
    lease: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  });
  const range = fc.record({
    header: fc.constant({ revision: 7 }),
    kvs: fc.array(kv, { maxLength: 4 }),
    count: fc.nat(),
  });
  const txn = (depth: number): fc.Arbitrary<Fields<"TxnResponse">> => {
    const nested = depth === 0 ? fc.constant({}) : fc.record({ response_txn: txn(depth - 1) });
    const responses = fc.array(fc.oneof(fc.record({ response_range: range }), nested), { maxLength: 3 });
    return fc.record({ succeeded: fc.boolean(), responses });
  };

  it("have the same JSON as short ones, wherever they are cut", async () => {
    const sizes = fc.array(fc.oneof(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 200_000 })));
    const property = fc.property(txn(2), sizes, async (response, cuts) => {
      const bytes = encode("TxnResponse", response);
      const pieces: string[] = [];
      const parts = cut(bytes, [...cuts, 5_000]);
      for await (const piece of longJson("TxnResponse", { length: bytes.length, parts })) pieces.push(piece);
      expect(pieces.join("") === toJson("TxnResponse", bytes)).toBe(true);
      expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(2 * WINDOW_BYTES);
    });
    await fc.assert(property, SEEDED);
  });

  it("fail when their parts end too early", async () => {
    await expect(longJson("RangeResponse", { length: 9, parts: [] }).next()).rejects.toThrow("shorter than its length");
  });
});
