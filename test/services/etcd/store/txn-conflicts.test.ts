import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { Fields, Message } from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { isWithin, type KeyRange } from "../../../../src/services/etcd/store/key-index.ts";
import { checkConflicts } from "../../../../src/services/etcd/store/txn-conflicts.ts";

/** The rule, by comparing each put with each write. */
function writesOf(branch: readonly Message<"RequestOp">[]): { puts: string[]; deletes: KeyRange[] } {
  const puts: string[] = [];
  const deletes: KeyRange[] = branch.flatMap(({ request_delete_range }) => request_delete_range ?? []);
  const add = (keys: readonly string[]) => {
    if (keys.some((key) => puts.includes(key) || deletes.some((range) => isWithin(key, range))))
      throw new Error("conflict");
    puts.push(...keys);
  };
  for (const { request_txn } of branch) {
    const both = request_txn === undefined ? [] : [writesOf(request_txn.success), writesOf(request_txn.failure)];
    add(both.flatMap((one) => one.puts));
    deletes.push(...both.flatMap((one) => one.deletes));
  }
  for (const { request_put } of branch) if (request_put !== undefined) add([request_put.key]);
  return { puts, deletes };
}

function throws(run: () => unknown): boolean {
  try {
    run();
    return false;
  } catch {
    return true;
  }
}

const keys = fc.constantFrom(..."abcdefghijklmnop");
function txns(depth: number): fc.Arbitrary<Fields<"TxnRequest">> {
  const operations: fc.Arbitrary<Fields<"RequestOp">> = fc.oneof(
    keys.map((key) => ({ request_put: { key } })),
    fc
      .record({ key: keys, range_end: fc.oneof(keys, fc.constantFrom("", "", "\0")) })
      .map((range) => ({ request_delete_range: range })),
    ...(depth === 0 ? [] : [txns(depth - 1).map((request_txn) => ({ request_txn }))]),
  );
  return fc.record({
    success: fc.array(operations, { maxLength: 3 }),
    failure: fc.array(operations, { maxLength: 3 }),
  });
}

it("finds the conflicts that comparing all pairs finds", async () => {
  const outcomes = new Set<boolean>();
  await fc.assert(
    fc.property(txns(3), (fields) => {
      const txn = decode("TxnRequest", encode("TxnRequest", fields));
      const isConflict = throws(() => [txn.success, txn.failure].map(writesOf));
      outcomes.add(isConflict);
      expect(throws(() => checkConflicts(txn))).toBe(isConflict);
    }),
    { numRuns: 3_000, seed: 1 },
  );
  expect(outcomes.size).toBe(2);
});

it("visits each key O(log n) times", () => {
  let looks = 0;
  const counted = (key: string) => ({
    range_end: "",
    get key() {
      looks++;
      return key;
    },
  });
  const success = Array.from({ length: 8_192 }, (_, at) => ({
    [at % 2 ? "request_put" : "request_delete_range"]: counted(`k${at}`),
  }));
  checkConflicts({ compare: [], success, failure: [] } as unknown as Message<"TxnRequest">);
  expect(looks).toBeLessThan(8_192 * 13 * 4);
});
