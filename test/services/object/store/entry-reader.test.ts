import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeValue, textInKey, valueInKey } from "../../../../src/services/object/classes/index-key.ts";
import type { RangeOptions } from "../../../../src/services/object/classes/index-types.ts";
import { planPage, planRange } from "../../../../src/services/object/methods/plan-query.ts";
import { resultOf } from "../../../../src/services/object/store/indexes/exact-sum.ts";
import {
  type CountStep,
  DEFINE_INDEX,
  DEFINE_VERIFIED_INDEX,
  DELETE,
  type FoundPage,
  SAME_KEYS,
} from "../../../../src/services/object/store/protocol.ts";
import { IndexStore, write } from "./index-store.ts";

test("the values of a key are those that it was made from", async () => {
  const value = fc.oneof(
    fc.constantFrom(null, true, false),
    fc.double({ noNaN: true }).map((number) => number + 0),
    fc.bigInt(),
    fc.date({ noInvalidDate: true }),
    fc.string({ unit: fc.constantFrom("\0", "\x01", "\x02", "s", "é", "😀") }),
  );
  const property = fc.property(fc.array(value), (values) => {
    const texts = values.map(encodeValue);
    const entry = `${texts.join("")}id`;
    expect(values.map((_, at) => valueInKey(entry, at))).toEqual(values);
    expect(values.map((_, at) => textInKey(entry, at))).toEqual(texts);
  });
  await fc.assert(property, { numRuns: 500 });
});

const number = (of: string) => ({ $: "number", of });
const NUMBERS = [0, number("-0"), 0.1, -2.5, 1e300, number("Infinity"), null, undefined, { $: "undefined" }];
const BIGINTS = ["0", "-17", "12345678901234567890"].map((of) => ({ $: "bigint", of }));
const OTHERS = ["", "a\0", true, { $: "Date", of: 0 }];
const WANTED = [0, -0, -2.5, null, -17n, "", "a\0", true, new Date(0)];

test("a filter and a sum over the fields of an index read no object, and answer as the objects do", async () => {
  const objects = fc.constantFrom<unknown[]>(NUMBERS, BIGINTS, [...NUMBERS, ...BIGINTS, ...OTHERS]).chain((values) => {
    const value = fc.constantFrom(...values);
    return fc.array(fc.record({ a: value, b: fc.record({ c: value }), tags: fc.array(value, { maxLength: 2 }) }));
  });
  const path = fc.constantFrom("a", "b.c", "a", "b.c", "tags");
  const filter = fc.dictionary(path, fc.subarray(WANTED, { minLength: 4 }), { maxKeys: 2, noNullPrototype: true });
  const property = fc.property(objects, filter, path, fc.boolean(), (all, filter, sum, unique) => {
    // An index that is not verified reads the objects.
    const [fromObjects, fromKeys] = ([DEFINE_INDEX, DEFINE_VERIFIED_INDEX] as const).map((op) => {
      const store = new IndexStore();
      store.define(op, { name: "index", fields: ["a", "tags", "b.c"], unique, each: "tags" });
      store.commit(all.map((fields, at) => write(`${at}`, fields)));
      store.objectReads = 0;
      const total = store.ask<CountStep>({
        ask: "count",
        ...planRange("Item", "index", { filter }),
        sum,
        before: undefined,
      });
      const page = store.ask(planPage("Item", "index", { filter, select: [] }).query);
      if (op === DEFINE_VERIFIED_INDEX) expect(store.objectReads).toBe(0);
      return [total.sum === undefined ? total : [total.count, resultOf(total.sum)], page];
    });
    expect(fromKeys).toEqual(fromObjects);
  });
  await fc.assert(property, { numRuns: 150 });
});

const BY_GROUP = { name: "index", fields: ["group", "amount"], unique: false };

function stepOfSum(store: IndexStore, before?: CountStep, options: RangeOptions = {}): CountStep {
  return store.ask({ ask: "count", ...planRange("Item", "index", options), sum: "amount", before });
}

test("a page reads only the objects that pass a filter on the key", () => {
  const store = new IndexStore();
  store.define(DEFINE_VERIFIED_INDEX, BY_GROUP);
  store.commit([1, 2, 3].map((amount) => write(`${amount}`, { group: "g", amount, more: true })));
  store.objectReads = 0;
  const { items } = store.ask<FoundPage>(planPage("Item", "index", { filter: { more: true, amount: 2 } }).query);
  expect([items.map(([id]) => id), store.objectReads]).toEqual([["2"], 1]);
});

test("a sum does not trust the keys of an index that is not verified", () => {
  const store = new IndexStore();
  store.define(DEFINE_INDEX, BY_GROUP);
  store.commit([write("a", { group: "g", amount: 1 })]);
  store.commit([write("a", { group: "g", amount: 2 }, SAME_KEYS)]);
  expect(stepOfSum(store).sum?.parts).toEqual([2]);
});

test("a sum over keys is corrected for the commits between its steps", () => {
  const store = new IndexStore();
  const options = { filter: { group: ["a", "c"] } };
  store.define(DEFINE_VERIFIED_INDEX, BY_GROUP);
  store.commit(Array.from({ length: 4_200 }, (_, at) => write(`${at}`, { group: "a", amount: 1 })));
  const first = stepOfSum(store, undefined, options);
  store.commit([
    write("0", { group: "a", amount: 0.5 }, SAME_KEYS),
    write("1", { group: "b", amount: 1 }),
    write("10", { group: "c", amount: 100 }),
    [DELETE, "Item/100"],
  ]);
  const { count, sum, next } = stepOfSum(store, first, options);
  expect([first.count, count, sum && resultOf(sum), next]).toEqual([4_096, 4_198, 4_296.5, undefined]);
});

/** A store whose sum takes two steps, since its objects must be read and have more than a MiB. */
function storeOfTwoSteps(): IndexStore {
  const store = new IndexStore();
  for (const name of ["index", "other"])
    store.define(DEFINE_VERIFIED_INDEX, { name, fields: ["group"], unique: false });
  store.commit(["a", "b", "c"].map((id) => write(id, { group: "g", amount: 1, text: "x".repeat(600_000) })));
  return store;
}

/** Changes an object that the first step has counted, and finishes the sum. */
function sumAfterChange(store: IndexStore, first: CountStep) {
  expect([first.count, first.next]).toEqual([2, expect.any(String)]);
  store.commit([write("a", { group: "g", amount: 10 })]);
  let step = first;
  while (step.next !== undefined) step = stepOfSum(store, step);
  return step.sum && resultOf(step.sum);
}

test("a sum restarts if the replica has stopped recording commits for it", () => {
  const store = storeOfTwoSteps();
  const first = stepOfSum(store);
  store.commit([]);
  store.time += 60_000;
  store.objectReads = 0;
  store.commit([write("d", { amount: 5 })]);
  const unwatched = storeOfTwoSteps();
  unwatched.objectReads = 0;
  unwatched.commit([write("d", { amount: 5 })]);
  expect(store.objectReads).toBe(unwatched.objectReads);
  expect(sumAfterChange(store, first)).toBe(12);
});

test.each([
  ["another path", "index", "absent"],
  ["another index", "other", "amount"],
])("a sum restarts on a replica that has recorded commits only for %s", (_, index, sum) => {
  const [one, other] = [storeOfTwoSteps(), storeOfTwoSteps()];
  other.ask({ ask: "count", ...planRange("Item", index, {}), sum, before: undefined });
  expect(sumAfterChange(other, stepOfSum(one))).toBe(12);
});

test.each([
  [[1, number("-Infinity")], Number.NEGATIVE_INFINITY],
  [[number("Infinity"), number("-Infinity")], Number.NaN],
  [[Number.MAX_VALUE, Number.MAX_VALUE, -Number.MAX_VALUE], undefined],
])("the sum of %j is %s: only an infinite value makes it infinite", (amounts, expected) => {
  const store = new IndexStore();
  store.define(DEFINE_VERIFIED_INDEX, BY_GROUP);
  store.commit(amounts.map((amount, at) => write(`${at}`, { group: at, amount })));
  const { count, sum } = stepOfSum(store);
  expect([count, sum && resultOf(sum)]).toEqual([amounts.length, expected]);
});
