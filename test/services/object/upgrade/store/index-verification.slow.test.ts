import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import type { IndexDefinition } from "../../../../../src/services/object/classes/index-definition.ts";
import { entryOf, placementsOf } from "../../../../../src/services/object/classes/index-key.ts";
import { idIn } from "../../../../../src/services/object/common/object-names.ts";
import { DUPLICATE, entryPrefix, problemPrefix } from "../../../../../src/services/object/store/keys.ts";
import { listObjects } from "../../../../../src/services/object/store/object-rows.ts";
import {
  COMMIT,
  DEFINE_INDEX,
  DEFINE_VERIFIED_INDEX,
  DELETE,
  type Effect,
  isVerified,
  NO_KEYS_BEFORE,
  SAME_KEYS,
  type StoredIndex,
  VERIFY_STEP,
} from "../../../../../src/services/object/store/protocol.ts";
import { StoredObject } from "../../../../../src/services/object/store/stored-object.ts";
import { verifyIndexes } from "../../../../../src/services/object/upgrade/store/index-verification.ts";
import type { InMemoryObjectStore } from "../../../../../src/tools/testing/memory/memory-store.ts";
import { MemoryCluster } from "../../memory-cluster.ts";
import { IndexStore, write } from "../../store/index-store.ts";

const BY_KEY = { name: "byKey", fields: ["key"], unique: true };
const INDEXES: IndexDefinition[] = [
  BY_KEY,
  { name: "plain", fields: ["key", "other"], unique: false },
  { name: "byTag", fields: ["tags"], unique: true, each: "tags" },
  { name: "plainByTag", fields: ["other", "tags"], unique: false, each: "tags" },
];

/** Checks the invariant of store/indexes/indexes.ts. */
function expectSound({ state }: IndexStore, index: StoredIndex): void {
  const [entries, problems] = [entryPrefix(index.id), problemPrefix(index.id)];
  const found = Array.from(state.entries({ prefix: entries }), ([key, id]) => `${key.slice(entries.length)} ${id}`);
  const stored = [...state.entries({ prefix: problems })];
  for (const [key, value] of stored) {
    const [id, detail] = value as [string, string];
    if (key.startsWith(problems + DUPLICATE)) expect(state.get(entries + detail)).toBeDefined();
    found.push(`${detail} ${id}`);
  }
  const expected = listObjects(state, "", undefined, Number.POSITIVE_INFINITY).flatMap((name) =>
    placementsOf(index, new StoredObject(state, name)).map(
      (placement) => `${placement.problem ?? entryOf(placement, idIn(name))} ${idIn(name)}`,
    ),
  );
  expect(found.sort()).toEqual(expected.sort());
  expect(index.problems).toBe(stored.length);
}

const key = fc.constantFrom<unknown>("a", "b", "c", 1, null, { $: "Date", of: 5 }, {}, { $: "number", of: "NaN" });
const hint = fc.constantFrom(undefined, SAME_KEYS, SAME_KEYS, NO_KEYS_BEFORE);
const fields = fc.record({ key, other: key, tags: fc.array(key, { maxLength: 3 }) }, { requiredKeys: [] });
const change = fc.tuple(fc.constantFrom(..."uvwxyz"), fc.option(fields, { freq: 6 }), hint);
const commit = fc.uniqueArray(change, { selector: ([id]) => id, maxLength: 3 });
type Changes = typeof commit extends fc.Arbitrary<infer Value> ? Value : never;

function effectsOf(changes: Changes): Effect[] {
  return changes.map(([id, own, hint]) => (own === null ? [DELETE, `Item/${id}`] : write(id, own, hint)));
}

test("a verification repairs whatever wrong hints have left, with commits between its steps", async () => {
  const before = fc.array(commit, { minLength: 8, maxLength: 16 });
  const later = fc.array(commit, { maxLength: 16, size: "max" });
  const [index, stepSize] = [fc.constantFrom(...INDEXES), fc.constantFrom(1, 2, 512)];
  const property = fc.property(index, before, later, stepSize, (definition, before, later, maxObjects) => {
    const store = new IndexStore();
    store.define(DEFINE_INDEX, definition);
    for (const changes of before) store.commit(effectsOf(changes));
    for (let step = 0; !store.indexes.every(isVerified); step++) {
      store.change((state) => verifyIndexes(state, maxObjects));
      store.commit(effectsOf(later[step] ?? []));
    }
    expectSound(store, store.indexes[0] as StoredIndex);
  });
  await fc.assert(property, { numRuns: 200 });
});

test("an index of format 11 ignores hints", async () => {
  const property = fc.property(fc.array(commit, { minLength: 5 }), (commits) => {
    const store = new IndexStore();
    for (const definition of INDEXES) store.define(DEFINE_VERIFIED_INDEX, definition);
    for (const changes of commits) store.commit(effectsOf(changes));
    for (const index of store.indexes) expectSound(store, index);
  });
  await fc.assert(property, { numRuns: 50 });
});

test("the commands of format 10 still follow their hints", () => {
  const store = new IndexStore();
  store.define(DEFINE_INDEX, BY_KEY);
  store.commit([write("u", { key: "a" }), write("v", { key: "b" })]);
  store.commit([write("u", { key: "c" }, SAME_KEYS), write("v", { key: "d" }, NO_KEYS_BEFORE)]);
  expect([...store.state.entries({ prefix: "k/" })]).toEqual([
    ["k/1/esa\0", "u"],
    ["k/1/esb\0", "v"],
    ["k/1/esd\0", "v"],
  ]);
  expect(JSON.stringify(store.indexes)).toBe(
    '[{"name":"byKey","fields":["key"],"unique":true,"class":"Item","id":1,"phase":"ready","last":"","visited":0,"problems":0}]',
  );
});

const MANY = 1_500;
const rotated = (by: number, hint?: typeof SAME_KEYS) =>
  Array.from({ length: MANY }, (_, at) => write(`${at}`, { key: (at + by) % MANY }, hint));

test("steps are bounded, report no false duplicates, and change the version only at the end", () => {
  const store = new IndexStore();
  store.define(DEFINE_INDEX, BY_KEY);
  store.commit(rotated(0));
  store.commit(rotated(700, SAME_KEYS));
  const { version } = store;
  while (!store.indexes.every(isVerified)) {
    expect(store.version).toBe(version);
    store.objectReads = 0;
    store.apply([VERIFY_STEP, store.newId()]);
    expect(store.objectReads).toBeLessThan(520);
    expect(store.indexes).toMatchObject([{ problems: 0 }]);
  }
  expect(store.version).not.toBe(version);
  expectSound(store, store.indexes[0] as StoredIndex);
});

test("a plain index has one entry for each object after every step", () => {
  const store = new IndexStore();
  store.define(DEFINE_INDEX, { ...BY_KEY, unique: false });
  store.commit(rotated(0));
  store.commit(rotated(700, SAME_KEYS));
  while (!store.indexes.every(isVerified)) {
    store.apply([VERIFY_STEP, store.newId()]);
    expect([...store.state.entries({ prefix: entryPrefix(1) })].length).toBe(MANY);
  }
  expectSound(store, store.indexes[0] as StoredIndex);
});

class Item {
  static indexes = { byKey: { fields: ["key"], unique: true } } as const;
  key: number | null = null;
  set(key: number): void {
    this.key = key;
  }
}

/** A store in which every entry is stale, and the last object has the key of the first. */
async function staleCluster(): Promise<MemoryCluster> {
  const cluster = new MemoryCluster();
  await cluster.store.propose([DEFINE_INDEX, "0", "Item", BY_KEY]);
  const commits = [rotated(0), rotated(MANY / 2, SAME_KEYS), [write("999", { key: MANY / 2 }, SAME_KEYS)]];
  for (const [at, effects] of commits.entries())
    await cluster.store.propose([COMMIT, "e", `${at + 1}`, 0, `${at}`, 0, effects]);
  return cluster;
}

const isDone = ({ state }: InMemoryObjectStore) => (state.get("indexes") as StoredIndex[]).every(isVerified);
const PATIENT = { timeout: 60_000, interval: 5 };

test("an app verifies in the background, another continues, and duplicates are reported once", async () => {
  const cluster = await staleCluster();
  const first = await cluster.openMany({ Item });
  expect((await first.Item.find("byKey", { limit: 1 })).items).toHaveLength(1);
  await first.stop();
  expect(isDone(cluster.store)).toBe(false);
  const second = await cluster.openMany({ Item }, { isAlone: true });
  const duplicates = () => cluster.warnings.filter((text) => text.includes("'999': has the key of '0'"));
  await vi.waitFor(() => expect(duplicates()).toHaveLength(1), PATIENT);
  await second.Item.get("999").set(249);
  expect(await second.Item.count("byKey")).toBe(MANY);
  await second.stop();
  const propose = vi.spyOn(cluster.store, "propose");
  await (await cluster.openMany({ Item })).stop();
  expect(propose.mock.calls.flatMap(([command]) => command)).not.toContain(VERIFY_STEP);
});

test("waitForIndex waits for the verification of a unique index, but does not fail for its duration", async () => {
  const cluster = await staleCluster();
  await using app = await cluster.openMany({ Item });
  await app.Item.waitForIndex("byKey", { timeoutMs: Number.MIN_VALUE });
  expect(isDone(cluster.store)).toBe(false);
  await expect(app.Item.waitForIndex("byKey")).rejects.toMatchObject({ objects: [{ id: "999", other: "0" }] });
});

test("new indexes are not verified", async () => {
  const cluster = new MemoryCluster();
  await using _app = await cluster.openMany({ Item });
  expect(cluster.store.state.get("indexes")).toMatchObject([{ verification: { pass: "done" } }]);
  expect(cluster.warnings).toEqual([]);
});
