import { describe, expect, test } from "vitest";
import { emit, find, objectOf } from "../../../../src/index.ts";
import { Tally, tally } from "../fixtures/encoded.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// A query in a method reads the running object from its instance, and the replicas read it from its rows.

const shared = () => {
  const list = [1, 2];
  return { list, again: list };
};

const ARRAY_METHODS = Object.getOwnPropertyNames(Array.prototype).filter((name) => name !== "length");

/** What the field `data` holds, the tags that an index finds in it, and its value at the path `list.count`. */
const VALUES: Record<string, [make: () => unknown, tags: number[], count: number | null]> = {
  "an array": [() => ({ list: [2, undefined, 1, 2] }), [1, 2], null],
  "a Set": [() => ({ list: new Set([2, 1]) }), [1, 2], null],
  "a long Set": [() => ({ list: new Set(Array.from({ length: 300 }, (_, at) => at - 297)) }), [0, 1, 2], null],
  "an array with holes and names": [
    () => ({ list: Object.assign([], { 1: 1, 9: 2, count: 7, "03": 3, 4294967295: 4 }) }),
    [1, 2],
    7,
  ],
  "an array whose names hide its methods": [
    () => ({ list: Object.assign([1, 2], Object.fromEntries(ARRAY_METHODS.map((name) => [name, 3]))) }),
    [1, 2],
    null,
  ],
  "an array that it holds twice": [shared, [1, 2], null],
  "a primitive": [() => "text", [], null],
  null: [() => null, [], null],
};

class Item {
  static classes = { Tally: tally };
  static indexes = { byTag: { fields: ["data.list"], each: "data.list" }, byKind: ["kind"] } as const;
  kind = "item";
  data: unknown = null;
  other: unknown = null;
  padding = "";

  pad(length: number): void {
    this.padding = "x".repeat(length);
  }

  set(name: string): [tags: number, matches: number] {
    const [make, , count] = VALUES[name] as (typeof VALUES)[string];
    this.data = make();
    return [tagsFound(), matchesOf({ "data.list.count": count })];
  }

  setOpaque(): number[] {
    this.other = { tally: new Tally(7), bytes: Uint8Array.of(7) };
    return OPAQUE_FILTERS.map(matchesOf);
  }

  announce(): number[] {
    const before = matchesOf({});
    emit("created");
    return [before, matchesOf({})];
  }

  setIn(id: string, name: string): number {
    objectOf(Item, id).set(name);
    return tagsFound();
  }
}

const OPAQUE_FILTERS = [
  { "other.tally.count": 7 },
  { "other.tally.count": null },
  { "other.bytes.0": 7 },
  { "other.bytes.0": null },
];
const TAGS = { from: 0, select: ["data"] };

function tagsFound(): number {
  return find(Item, "byTag", TAGS as never).items.length;
}

function matchesOf(filter: object): number {
  return find(Item, "byKind", { filter, select: [] } as never).items.length;
}

describe.each([
  ["small", 0],
  ["large", 5_000],
])("a query finds the same in a %s object before and after its commit", (_, length) => {
  async function start() {
    const app = await new MemoryCluster().openMany({ Item });
    await app.Item.get("a").pad(1 + length);
    return app;
  }

  test.each(Object.entries(VALUES))("with %s", async (name, [, { length: tags }, count]) => {
    await using app = await start();
    expect(await app.Item.get("a").set(name)).toEqual([tags, 1]);
    const filter = { "data.list.count": count };
    expect([
      await app.Item.count("byTag", { from: 0 } as never),
      await app.Item.count("byKind", { filter } as never),
    ]).toEqual([tags, 1]);
    expect(await app.Item.get("finder").setIn("a", name)).toBe(tags);
  });

  test("with an encoded instance and bytes, into which no path leads", async () => {
    await using app = await start();
    expect(await app.Item.get("a").setOpaque()).toEqual([0, 0, 0, 1]);
    const counts = OPAQUE_FILTERS.map((filter) => app.Item.count("byKind", { filter } as never));
    expect(await Promise.all(counts)).toEqual([0, 0, 0, 1]);
  });
});

test("a query finds the new object of its method once that has emitted an event", async () => {
  await using app = await new MemoryCluster().openMany({ Item });
  expect(await app.Item.get("a").announce()).toEqual([0, 1]);
});
