import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { EtcdResult } from "../../../../src/services/etcd/machine.ts";
import { Holds } from "../../../../src/services/etcd/member/holds.ts";
import { fillGaps } from "../../../../src/services/etcd/member/pages.ts";
import type { Fields } from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { ANSWER_BYTES } from "../../../../src/services/etcd/store/results.ts";
import { whole } from "../../../../src/services/etcd/transport/call.ts";
import { Peer } from "../peer.ts";

const ALL = { key: "\0", range_end: "\0" };

/** 40 keys with 3 MB in all, so that a range has several pages. */
function filled(): Peer {
  const peer = new Peer();
  for (let at = 0; at < 50; at++) {
    peer.apply("Put", { key: `k${10 + ((at * 7) % 40)}`, value: Buffer.alloc(at % 4 === 0 ? 300_000 : at, at % 5) });
  }
  return peer;
}

function fill(
  peer: Peer,
  [, response, gaps = []]: EtcdResult,
  holds = new Holds(),
  signal = new AbortController().signal,
) {
  const readPage = async (method: "RangePage" | "EventsPage", request: Uint8Array) => {
    const [, page] = peer.answer([method, request, null]);
    expect(page.length).toBeLessThan(ANSWER_BYTES + 301_000);
    return page;
  };
  return fillGaps({ holds, readPage }, response, gaps, signal);
}

const keys = fc.integer({ min: 8, max: 52 }).map((number) => `k${String(number).padStart(2, "0")}`);
const spans = fc.oneof(
  fc.constant(ALL),
  fc.record({ key: keys, range_end: fc.oneof(keys, fc.constantFrom("", "\0")) }),
);
const ranges = fc
  .tuple(
    spans,
    fc.record({
      limit: fc.constantFrom(0, 0, 1, 25),
      revision: fc.constantFrom(0, 0, 30),
      sort_target: fc.constantFrom(
        "KEY" as const,
        "KEY" as const,
        "VERSION" as const,
        "MOD" as const,
        "VALUE" as const,
      ),
      sort_order: fc.constantFrom("NONE" as const, "DESCEND" as const),
      keys_only: fc.constantFrom(false, false, true),
      min_mod_revision: fc.constantFrom(0, 0, 20),
    }),
  )
  .map(([span, others]) => ({ ...span, ...others }));
const plain: fc.Arbitrary<Fields<"RequestOp">> = fc.oneof(
  ranges.map((request_range) => ({ request_range })),
  keys.map((key) => ({ request_put: { key, value: Buffer.from("new"), prev_kv: true } })),
  spans.map((span) => ({ request_delete_range: { ...span, prev_kv: true } })),
);
const operations = fc.oneof(
  plain,
  plain,
  fc.array(plain, { maxLength: 2 }).map((success) => ({ request_txn: { success } })),
);

describe("a response with gaps", () => {
  it("is the same as one without, whatever is written and compacted before it is read", async () => {
    await fc.assert(
      fc.property(
        fc.array(operations, { minLength: 1, maxLength: 4 }),
        fc.constantFrom(0, 500_000),
        async (success, inlineBytes) => {
          const request = encode("TxnRequest", { success });
          const [[, wanted]] = filled().applyTogether([["Txn", request, ""]]) as [EtcdResult];
          const peer = filled();
          const [result] = peer.applyTogether([["Txn", request, "", inlineBytes]]) as [EtcdResult];
          expect(result[1].length).toBeLessThan(inlineBytes + 1_000);
          peer.apply("Put", { key: "k20" });
          peer.apply("Compact", { revision: peer.apply("DeleteRange", ALL).revision });
          const message = fill(peer, result);
          expect(message.length).toBe(wanted.length);
          expect(Buffer.compare(await whole(message), wanted)).toBe(0);
        },
      ),
      { numRuns: 80, seed: 1 },
    );
  });

  it("holds its revision until it is read or its client has gone, and fails if that was purged", async () => {
    const peer = filled();
    const holds = new Holds();
    const result = peer.answer(["Range", encode("RangeRequest", ALL), "", 0]);
    const [revision] = result;
    const message = fill(peer, result, holds);
    expect([holds.against(revision)(0), holds.against(revision + 1)(0)]).toEqual([false, true]);
    expect(decode("RangeResponse", await whole(message)).kvs).toHaveLength(40);
    expect(holds.against(revision + 1)(0)).toBe(false);

    const client = new AbortController();
    const late = fill(peer, result, holds, client.signal);
    client.abort();
    expect(holds.against(revision + 1)(0)).toBe(false);
    peer.apply("Compact", { revision: peer.apply("Put", { key: "k20" }).revision });
    peer.apply("Purge", {});
    await expect(whole(late)).rejects.toThrow("has been compacted");
  });
});

it("a purge of an earlier compaction keeps what a later one has made unreadable", () => {
  const peer = new Peer();
  for (const value of "abcd") peer.apply("Put", { key: "k", value: Buffer.from(value) });
  for (const revision of [3, 5]) peer.apply("Compact", { revision });
  const values = () =>
    peer.query("Changes", { key: "k", start_revision: 3 }).events.map(({ kv }) => String(kv?.value.at(0)));
  peer.apply("Purge", { revision: 3 });
  expect(values()).toEqual(["98", "99", "100"]);
  peer.apply("Purge", { revision: 5 });
  expect(values()).toEqual([]);
  expect(peer.size).toBe(2);
});

it("a query cannot write, whatever its bytes are", () => {
  const peer = filled();
  const { revision } = peer.query("Status", {});
  const nested = encode("RequestOp", { request_txn: { success: [{ request_delete_range: ALL }] } });
  const range = encode("RequestOp", { request_range: { key: "k10" } });
  expect(() => peer.query("Txn", { success: [Buffer.concat([range, nested])] })).toThrow("must not write");
  expect(peer.query("Txn", { success: [Buffer.concat([nested, range])] }).responses[0]?.response_range?.count).toBe(1);
  expect(peer.query("Range", { ...ALL, count_only: true })).toMatchObject({ revision, count: 40 });
});

describe("a query whose work grows with the data", () => {
  const peer = new Peer();
  const values = Array.from({ length: 10_000 }, (_, at) => String((at * 7_919) % 1_000).padStart(3, "0"));
  peer.apply("Txn", {
    success: values.map((value, at) => ({ request_put: { key: `k${1e4 + at}`, value: Buffer.from(value) } })),
  });
  const request_range = { ...ALL, sort_target: "VALUE", sort_order: "DESCEND" } as const;
  const request = encode("TxnRequest", {
    compare: [{ ...ALL, target: "VALUE", result: "NOT_EQUAL" }],
    success: [{ request_range }],
  });
  const query = ["Txn", request, ""] as const;

  it("takes several steps, and answers with the revision of the first", () => {
    const { revision } = peer.query("Status", {});
    expect(peer.step({ ticket: "", query })).toBeNull();
    let steps = 1;
    let result = peer.step({ ticket: "a", query });
    for (; result === null; steps++) {
      peer.apply("Put", { key: `k${2e4 - steps}` });
      result = peer.step({ ticket: "a", query });
    }
    expect(steps).toBeGreaterThan(10);
    expect(result[0]).toBe(revision);
    const kvs = decode("TxnResponse", result[1]).responses[0]?.response_range?.kvs ?? [];
    const wanted = values
      .map((value, at) => ({ value, key: `k${1e4 + at}` }))
      .sort((one, other) => Number(other.value) - Number(one.value));
    expect(kvs.map(({ key }) => key).join()).toBe(wanted.map(({ key }) => key).join());
  });

  it("starts over when it was forgotten", () => {
    const sorted = ["Range", encode("RangeRequest", { ...request_range, limit: 1 }), ""] as const;
    expect(peer.step({ ticket: "b", query: sorted })).toBeNull();
    peer.step({ ticket: "b" });
    const { revision } = peer.apply("Put", { key: "z" });
    let result = null;
    while (result === null) result = peer.step({ ticket: "b", query: sorted });
    expect(result[0]).toBe(revision);
  });
});
