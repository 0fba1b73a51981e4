import * as fc from "fast-check";
import { expect, inject, test } from "vitest";
import type { Json } from "../../../../src/encoding/values/format.ts";
import type { IndexValue } from "../../../../src/services/object/classes/index-types.ts";
import { groupAll, planGroups } from "../../../../src/services/object/indexes/groups.ts";
import type { AskIndex } from "../../../../src/services/object/indexes/queries.ts";
import type { GroupOptions } from "../../../../src/services/object/indexes/types.ts";
import { addToSum, emptySum, mergeSum, resultOf } from "../../../../src/services/object/store/indexes/exact-sum.ts";
import {
  DEFINE_VERIFIED_INDEX,
  DELETE,
  type Effect,
  type GroupStep,
} from "../../../../src/services/object/store/protocol.ts";
import { IndexStore, write } from "./index-store.ts";

const range = (length: number) => Array.from({ length }, (_, at) => at);

/** In the order of an index. */
const KEYS: readonly IndexValue[] = [
  ...[null, false, true, -2.5, 0, 9, 10, -17n, 9n, 10n ** 20n, new Date(-1), new Date(9)],
  ...["", "\0", "10", "9", "a", "a\0", "a\x01", "b", "😀", "\uffff"],
];
/** Multiples of 2 ** -60, so that a bigint has their exact sum. */
const AMOUNTS = [0.1, -0.3, 1, 2 ** -60, 2 ** 53, -(2 ** 53), 1e17];
const exactSum = (values: number[]) =>
  Number(values.reduce((sum, value) => sum + BigInt(value * 2 ** 60), 0n)) / 2 ** 60;

/** A key is a position in `KEYS`, and the nested one may be missing. */
const rank = fc.nat(KEYS.length - 1);
const item = fc.record({
  place: fc.nat(9),
  tags: fc.uniqueArray(rank, { maxLength: 8 }),
  kind: rank,
  nested: fc.option(rank, { nil: undefined }),
  amount: fc.constantFrom(null, undefined, ...AMOUNTS),
  big: fc.option(fc.bigInt()),
});
type Item = typeof item extends fc.Arbitrary<infer Value> ? Value : never;

function jsonOf(value: IndexValue | undefined): Json {
  if (typeof value === "bigint") return { $: "bigint", of: String(value) };
  return value instanceof Date ? { $: "Date", of: value.getTime() } : value;
}

function effectOf(id: number, value: Item | null): Effect {
  if (value === null) return [DELETE, `Item/${id}`];
  const { place, tags, kind, nested, amount, big } = value;
  const key = (at: number) => jsonOf(KEYS[at]);
  const deep = nested === undefined ? null : { key: key(nested) };
  return write(`${id}`, { place, tags: tags.map(key), kind: key(kind), deep, amount, big: jsonOf(big) });
}

const query = fc.record({
  by: fc.shuffledSubarray(["tags", "kind", "deep.key"] as const, { minLength: 1 }),
  sum: fc.constantFrom(undefined, "amount", "big", "place"),
  from: fc.nat(1),
  kinds: fc.option(fc.uniqueArray(rank, { minLength: 8, maxLength: 16 })),
});

function plainGroups(
  items: Iterable<Item>,
  { by, sum, from, kinds }: typeof query extends fc.Arbitrary<infer Value> ? Value : never,
) {
  const members = new Map<number, { ranks: number[]; all: Item[] }>();
  for (const one of items) {
    if (one.place < from || kinds?.includes(one.kind) === false) continue;
    for (const tag of one.tags) {
      const ranks = by.map((path) => ({ tags: tag, kind: one.kind, "deep.key": one.nested ?? 0 })[path]);
      const order = ranks.reduce((number, digit) => number * KEYS.length + digit, 0);
      const group = members.get(order) ?? { ranks, all: [] };
      members.set(order, group);
      group.all.push(one);
    }
  }
  const sumOf = (all: Item[], path: "amount" | "big" | "place") => {
    const values = all.flatMap((one) => one[path] ?? []);
    if (typeof values[0] !== "bigint") return exactSum(values as number[]);
    return (values as bigint[]).reduce((total, value) => total + value);
  };
  return [...members]
    .sort(([one], [other]) => one - other)
    .map(([, { ranks, all }]) => ({
      key: ranks.map((at) => KEYS[at]),
      count: all.length,
      ...(sum && { sum: sumOf(all, sum) }),
    }));
}

/** Runs a query, and calls `between` before each of its steps but the first. */
async function run(store: IndexStore, options: GroupOptions, between = (_steps: number) => {}) {
  const steps: GroupStep[] = [];
  const ask: AskIndex = async (request) => {
    if (steps.length > 0) between(steps.length);
    steps.push(store.ask(structuredClone(request)));
    return structuredClone(steps.at(-1) as GroupStep);
  };
  return { groups: await groupAll(ask, planGroups("Item", "index", options)), steps };
}

function storeOf(fields: string[], effects: Effect[], each?: string): IndexStore {
  const store = new IndexStore();
  store.define(DEFINE_VERIFIED_INDEX, { name: "index", fields, unique: false, ...(each && { each }) });
  store.commit(effects);
  return store;
}

test("groups equal a plain computation, whatever is committed between the steps", async () => {
  const seed = inject("seed");
  const OBJECTS = 1_600;
  const sample = <T>(from: fc.Arbitrary<T>, numRuns: number) =>
    fc.sample<T>(from, { seed, numRuns, plugins: [fc.unbiased()] });
  const items = new Map((await sample(item, OBJECTS)).entries());
  const effects = [...items].map(([id, one]) => effectOf(id, one));
  const store = storeOf(["place", "tags", "kind"], effects, "tags");
  const commit = fc.uniqueArray(fc.tuple(fc.nat(OBJECTS), fc.option(item)), { minLength: 3, selector: ([id]) => id });
  const commits = await sample(commit, 500);
  const commitNext = () => {
    const changes = commits.pop() ?? [];
    store.commit(changes.map(([id, one]) => effectOf(id, one)));
    for (const [id, one] of changes) one === null ? items.delete(id) : items.set(id, one);
  };
  const reached = { restarts: 0, removals: 0 };
  for (const [round, drawn] of (await sample(query, 16)).entries()) {
    const { by, sum, from, kinds } = drawn;
    const filter = kinds === null ? undefined : { kind: kinds.map((at) => KEYS[at] as IndexValue) };
    const { groups, steps } = await run(store, { by, sum, from, filter }, (taken) => {
      commitNext();
      // The replica then drops its record of the commits.
      if (round % 4 === 0 && taken === 1) store.time += 60_000;
      commitNext();
    });
    expect(groups, `seed ${seed}, round ${round}`).toStrictEqual(plainGroups(items.values(), drawn));
    reached.restarts += steps.filter(({ isFirst }) => isFirst).length - 1;
    reached.removals += steps.flatMap(({ changes }) => changes).filter(({ count }) => count < 0).length;
  }
  expect(Math.min(reached.restarts, reached.removals)).toBeGreaterThan(0);
});

test("a group that empties disappears, and an object takes its value to its new group", async () => {
  const kinds = ["deleted", "left", "left behind", "left behind"];
  const effects = range(1_001).map((at) => write(`${at}`, { at, kind: kinds[at] ?? "rest", amount: at }));
  const store = storeOf(["at"], effects);
  const { groups, steps } = await run(store, { by: ["kind"], sum: "amount" }, () =>
    store.commit([[DELETE, "Item/0"], ...[1, 2].map((at) => write(`${at}`, { at, kind: "new", amount: at }))]),
  );
  expect(steps.map(({ isFirst }) => isFirst)).toEqual([true, false]);
  expect(groups).toEqual([
    { key: ["left behind"], count: 1, sum: 3 },
    { key: ["new"], count: 2, sum: 3 },
    { key: ["rest"], count: 997, sum: 500_494 },
  ]);
});

test("10,000 groups with long keys take bounded steps, and one more is refused before the range ends", async () => {
  const effects = range(14_000).map((at) => write(`${at}`, { at, name: `${at}`.padStart(600, "0") }));
  const store = storeOf(["at", "name"], effects);
  store.objectReads = 0;
  const { groups, steps } = await run(store, { by: ["name"], to: 10_000 });
  expect([groups.length, store.objectReads]).toEqual([10_000, 0]);
  expect(Math.max(...steps.map((step) => JSON.stringify(step).length))).toBeLessThan(1.2e6);
  const refusal = { code: "ERR_LIMIT_EXCEEDED", message: expect.stringMatching(/10000 groups by name: narrow/) };
  await expect(run(store, { by: ["name"], to: 10_001 })).rejects.toMatchObject(refusal);
  await expect(run(store, { by: ["name"] }, (taken) => expect(taken).toBeLessThan(steps.length))).rejects.toMatchObject(
    refusal,
  );
});

test("a sum is rounded once, in whichever parts it was added", async () => {
  const sumOf = (values: number[]) => {
    const sum = emptySum();
    for (const value of values) addToSum(sum, value, 1);
    return sum;
  };
  const amounts = fc.array(fc.constantFrom(...AMOUNTS));
  const property = fc.property(amounts, amounts, (some, others) => {
    const sum = sumOf(some);
    mergeSum(sum, sumOf(others));
    expect(resultOf(sum)).toBe(exactSum([...some, ...others]));
  });
  // Without its smallest value, the example is halfway between two numbers.
  await fc.assert(property, { seed: inject("seed"), numRuns: 500, examples: [[[2 ** 53, 1, 2 ** -60], []]] });
});
