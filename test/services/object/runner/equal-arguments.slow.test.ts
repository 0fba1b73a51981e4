import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Classes } from "../../../../src/encoding/values/classes.ts";
import { hasSameArguments, idempotencyOf, receiptOf } from "../../../../src/services/object/runner/idempotency.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";

class Note {
  text: string | undefined;
}

const CLASSES = new Classes([["Note", Note.prototype]]);
const keyed = (...values: unknown[]) => idempotencyOf("key", values, CLASSES, 1);
const fingerprint = (value: unknown) => keyed(value)[1];
const dictionary = (fields: object) => Object.assign(Object.create(null), fields);
const address = { street: "Mill Lane" };

function nested(levels: number, leaf: unknown, wrap: (inner: unknown) => unknown): unknown {
  return Array.from({ length: levels }).reduce(wrap, leaf);
}

const doubled = (levels: number, leaf: unknown) => nested(levels, leaf, (inner) => [inner, inner]);
const chain = (levels: number, leaf: unknown) => nested(levels, leaf, (next) => ({ next }));

function ring(...values: unknown[]): object {
  const links = values.map((value) => ({ value, next: {} }));
  for (const [at, link] of links.entries()) link.next = links[(at + 1) % links.length] as object;
  return links[0] as object;
}

function order(isShared: boolean): object {
  const made = {};
  const to = { made };
  return Object.assign(made, isShared ? { to, from: to } : { from: { made }, to, note: undefined });
}

test("a retry that went through JSON gets the first result", async () => {
  class Orders {
    count = 0;
    place(_order: object) {
      return ++this.count;
    }
  }
  await using app = await openInMemory({ Orders });
  const { place } = app.Orders.get("a", { idempotencyKey: "order 1" });
  const first = { billing: address, shipping: address, note: undefined };
  expect([await place(first), await place(JSON.parse(JSON.stringify(first))), await place(first)]).toEqual([1, 1, 1]);
  await expect(place({ ...first, note: null })).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT" });
});

test("values are equal within each group, and differ between groups", () => {
  const date = new Date(5);
  const long = "x".repeat(3 << 20);
  const groups: unknown[][] = [
    [{}, { a: undefined }, dictionary({}), { $: undefined }],
    [{ a: null }],
    [{ a: {} }, { a: { b: undefined } }],
    [{ $: "undefined" }, dictionary({ $: "undefined" })],
    [{ a: { $: "undefined" } }, { a: { $: "undefined" }, b: undefined }],
    [
      { $: "ref", of: 1 },
      { of: 1, $: "ref", b: undefined },
    ],
    [JSON.parse('{"__proto__":1}'), dictionary(JSON.parse('{"__proto__":1}'))],
    [[]],
    [[undefined]],
    [[null]],
    [new Array(1)],
    [new Note(), Object.create(Note.prototype), Object.assign(new Note(), { text: undefined })],
    [new Map()],
    [new Map([["a", undefined]])],
    [new Map([[date, date]]), new Map([[new Date(5), new Date(5)]])],
    [new Set([{}, {}]), new Set([{}, { a: undefined }])],
    [new Set([{}])],
    [doubled(5, address), JSON.parse(JSON.stringify(doubled(5, address)))],
    [doubled(200, 1), [doubled(199, 1), doubled(199, 1)]],
    [doubled(200, 2)],
    [doubled(201, 1)],
    [chain(600, {}), chain(600, { a: undefined })],
    [chain(5_000, {}), chain(5_000, { a: undefined })],
    [chain(5_001, {})],
    [doubled(1, { long }), [{ long }, { long }]],
    [ring(1), ring(1, 1)],
    [ring(1, 2), ring(1, 2, 1, 2)],
    [ring(2, 1)],
    [ring(1, 2, 2)],
    [order(true), order(false)],
  ];
  const fingerprints = groups.map((group) => [...new Set(group.map(fingerprint))]);
  expect(fingerprints.map(({ length }) => length)).toEqual(groups.map(() => 1));
  expect(new Set(fingerprints.flat()).size).toBe(groups.length);
});

test("sharing makes no difference in any value", async () => {
  const anything = fc.anything({
    withMap: true,
    withSet: true,
    withDate: true,
    withBigInt: true,
    withSparseArray: true,
  });
  const property = fc.property(anything, (value) => {
    expect(fingerprint([value, value])).toBe(fingerprint([value, structuredClone(value)]));
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test("a receipt has the hash of ea6ca9d5 where that release looks for it", () => {
  expect(receiptOf(keyed(1, "a"), 0, "[1]")).toEqual([1, "qYDBSzf0fk9iRU-DvTd5DO", "[1]"]);
  expect(receiptOf(keyed({ note: undefined }), 0, "[1]")[1]).toBe("lEIr9ROZsgXNtUOtziDBx4");
});

test.each([
  ["qYDBSzf0fk9iRU-DvTd5DO", [1, "a"]],
  ["GSZS3W7GW1vwjPF-XtT7Yg", [{ to: address, from: { ...address }, 10: new Map([[1, new Date(0)]]), 9: 1n }]],
  ["GSZS3W7GW1vwjPF-XtT7Yg", [{ to: address, from: address, 10: new Map([[1, new Date(0)]]), 9: 1n, x: undefined }]],
  ["G25OuhMH71zYMcvzefLes8", [{ to: address, from: address }]],
  ["lEIr9ROZsgXNtUOtziDBx4", [{ note: undefined }]],
  ["w2ndeWyoySGoHvoogkAsY9", [dictionary({ a: 1 })]],
])("the receipt %s of ea6ca9d5 matches", (stored, values) => {
  expect(hasSameArguments([0, stored, "[1]"], keyed(...values))).toBe(true);
  expect(hasSameArguments([0, stored, "[1]"], keyed(...values, 0))).toBe(false);
});
