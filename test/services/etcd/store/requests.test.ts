import { describe, expect, it } from "vitest";
import type { Fields } from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { checkPutRequest, checkTxnRequest } from "../../../../src/services/etcd/store/requests.ts";

const put = (key: string) => ({ request_put: { key } });
const remove = (key: string, range_end = "") => ({ request_delete_range: { key, range_end } });
const txn = (success: Fields<"RequestOp">[], failure: Fields<"RequestOp">[] = []) => ({
  request_txn: { success, failure },
});

function check(success: Fields<"RequestOp">[], maxOperations = 128): void {
  checkTxnRequest(decode("TxnRequest", encode("TxnRequest", { success })), maxOperations);
}

const DUPLICATE = "etcdserver: duplicate key given in txn request";

describe("a transaction", () => {
  it.each([
    ["one key twice", [put("a"), put("a")]],
    ["a key under a delete", [put("b"), remove("a", "c")]],
    ["a key under a delete of all from another on", [put("b"), remove("a", "\0")]],
    ["a key twice, once within", [put("a"), txn([put("a")])]],
    ["a key under a delete within", [put("a"), txn([], [remove("a")])]],
    ["a key twice, in two transactions within", [txn([put("a")]), txn([put("a")])]],
  ])("must not put %s", (_, operations) => {
    expect(() => check(operations)).toThrow(DUPLICATE);
  });

  it.each([
    ["a key in both branches", [txn([put("a")], [put("a")])]],
    ["a key beside a range that ends there", [put("c"), remove("a", "c")]],
    ["nothing, and delete a range twice", [remove("a", "c"), remove("b")]],
  ])("may put %s", (_, operations) => {
    expect(() => check(operations)).not.toThrow();
  });

  it("has a limit of operations, those within counted too", () => {
    expect(() => check([put("a"), put("b")], 2)).not.toThrow();
    expect(() => check([put("a"), put("b")], 1)).toThrow("etcdserver: too many operations in txn request");
    expect(() => check([txn([put("a"), put("b")])], 2)).toThrow("etcdserver: too many operations in txn request");
  });

  it("needs keys and operations", () => {
    expect(() => check([put("")])).toThrow("etcdserver: key is not provided");
    expect(() => check([{}])).toThrow("etcdserver: key not found");
  });
});

it("refuses a put with a value or lease that is to be ignored", () => {
  const checkPut = (request: Fields<"PutRequest">) =>
    checkPutRequest(decode("PutRequest", encode("PutRequest", request)));
  expect(() => checkPut({ key: "a", value: Buffer.from("1"), ignore_value: true })).toThrow("value is provided");
  expect(() => checkPut({ key: "a", lease: 1n, ignore_lease: true })).toThrow("lease is provided");
  expect(() => checkPut({ key: "a", ignore_value: true, ignore_lease: true })).not.toThrow();
});
