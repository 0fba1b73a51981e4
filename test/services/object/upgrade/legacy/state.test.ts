import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { Changes } from "../../../../../src/services/object/upgrade/legacy/changes.ts";
import { TrackedMap, TrackedSet } from "../../../../../src/services/object/upgrade/legacy/collections.ts";
import { trackFields } from "../../../../../src/services/object/upgrade/legacy/fields.ts";

/** Does the work of one call. */
function call(changes: Changes, work: () => void, isKept = true): void {
  changes.begin();
  work();
  if (isKept) changes.keep();
  else changes.undo();
}

const keys = fc.oneof(
  fc.integer({ min: 0, max: 40 }),
  fc.constantFrom("a", "b", true, null, undefined, 7n, Number.NaN, -0),
);
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ op: fc.constant("set" as const), key: keys, value: fc.integer() }) },
  { weight: 5, arbitrary: fc.record({ op: fc.constant("delete" as const), key: keys, value: fc.constant(0) }) },
  {
    weight: 1,
    arbitrary: fc.record({ op: fc.constant("clear" as const), key: fc.constant(0), value: fc.constant(0) }),
  },
);
const calls = fc.array(fc.record({ steps: fc.array(step, { maxLength: 12 }), isKept: fc.boolean() }), {
  maxLength: 60,
});
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

function change(map: Map<unknown, unknown>, { op, key, value }: Step): unknown {
  if (op === "set") return map.set(key, value).size;
  return op === "delete" ? map.delete(key) : map.clear();
}

describe("the collections of an object", () => {
  test("a Map does what a plain one does, undone calls leave nothing behind, and views stay as they were", async () => {
    await fc.assert(
      fc.property(calls, (list) => {
        const changes = new Changes();
        changes.begin();
        const tracked = new TrackedMap(changes, "map", [[1, 1]]);
        changes.keep();
        let plain = new Map<unknown, unknown>([[1, 1]]);
        const views: [Iterable<unknown>, unknown[]][] = [];
        for (const { steps, isKept } of list) {
          const next = new Map(plain);
          views.push([tracked.freeze(), [...plain]]);
          call(
            changes,
            () => {
              for (const one of steps) expect(change(tracked, one)).toEqual(change(next, one));
              expect([...tracked]).toEqual([...next]);
            },
            isKept,
          );
          if (isKept) plain = next;
          expect([...tracked]).toEqual([...plain]);
          expect(tracked.size).toBe(plain.size);
          for (const key of plain.keys()) expect(tracked.get(key)).toBe(plain.get(key));
        }
        for (const [view, expected] of views) expect([...view]).toEqual(expected);
      }),
      { seed: 29, numRuns: 300 },
    );
  });

  test("a Set does what a plain one does", async () => {
    await fc.assert(
      fc.property(calls, (list) => {
        const changes = new Changes();
        const tracked = new TrackedSet(changes, "set", []);
        let plain = new Set<unknown>();
        for (const { steps, isKept } of list) {
          const next = new Set(plain);
          const apply = (set: Set<unknown>, { op, key }: Step) =>
            op === "set" ? set.add(key).size : op === "delete" ? set.delete(key) : set.clear();
          call(
            changes,
            () => {
              for (const one of steps) expect(apply(tracked, one)).toEqual(apply(next, one));
            },
            isKept,
          );
          if (isKept) plain = next;
          expect([...tracked]).toEqual([...plain]);
        }
      }),
      { seed: 29, numRuns: 200 },
    );
  });

  test("iteration meets what is added on the way, and not what is deleted before its turn", () => {
    const changes = new Changes();
    changes.begin();
    const visit = (map: Map<unknown, unknown>) => {
      const seen: unknown[] = [];
      for (const [key] of map) {
        seen.push(key);
        if (key === 3) {
          map.delete(3);
          map.delete(4);
          map.set(1, "moved? no");
          map.delete(2);
          map.set(2, "moved");
          map.set(100, "new");
        }
      }
      return seen;
    };
    const entries = Array.from({ length: 50 }, (_, at) => [at, at] as const);
    expect(visit(new TrackedMap(changes, "map", entries))).toEqual(visit(new Map(entries)));
  });

  test("are a Map and a Set to everybody who looks", () => {
    const changes = new Changes();
    changes.begin();
    const map = new TrackedMap(changes, "map", [["a", [1]]]);
    const set = new TrackedSet(changes, "set", [1, 2]);
    expect(map).toBeInstanceOf(Map);
    expect(new Map(map)).toEqual(new Map([["a", [1]]]));
    expect([...map.keys(), ...map.values()]).toEqual(["a", [1]]);
    expect([...set, ...set.entries()]).toEqual([1, 2, [1, 1], [2, 2]]);
    expect(new Set(set)).toEqual(new Set([1, 2]));
    expect(map.getOrInsert("b", 2)).toBe(2);
    expect(map.get("b")).toBe(2);
  });

  test("a call copies a few entries, and not the Map", () => {
    const changes = new Changes();
    changes.begin();
    const map = new TrackedMap(
      changes,
      "map",
      Array.from({ length: 100_000 }, (_, at) => [`key ${at}`, at] as const),
    );
    changes.keep();
    using saved = vi.spyOn(changes, "add");
    for (let at = 0; at < 10_000; at++) call(changes, () => map.set(`key ${(at * 7919) % 100_000}`, at), at % 2 === 0);
    // All that a call can undo, it has saved: here one value each.
    expect(saved.mock.calls.map(([, , before]) => typeof before)).toEqual(Array(10_000).fill("number"));
    saved.mockClear();
    call(changes, () => map.set("new", 0).delete("key 5"), false);
    const copies = saved.mock.calls.flatMap(([, , before]) => before ?? []);
    expect([copies.length < 50, copies.some((copy) => copy instanceof Map)]).toEqual([true, false]);
    expect([map.size, map.has("key 5")]).toEqual([100_000, true]);
  });
});

describe("the fields of an object", () => {
  class Cart {
    items = new Map<string, { count: number }>();
    tags = ["new"];
    owner: { name: string; address: { city: string } } | undefined;
    at = new Date(5);
    bytes = new Uint8Array([1, 2, 3]);
    big = 2n ** 70n;
  }

  function tracked() {
    const changes = new Changes();
    const cart = new Cart();
    const fields = trackFields(cart, changes);
    return { changes, cart, fields };
  }

  test("are used as they are written, and undone together", () => {
    const { changes, cart } = tracked();
    call(changes, () => {
      cart.tags = [...cart.tags, "red"];
      cart.items.set("bolt", { count: 1 });
    });
    call(
      changes,
      () => {
        cart.items.delete("bolt");
        cart.items = new Map([["nut", { count: 2 }]]);
        cart.items.set("screw", { count: 3 });
        cart.tags = [];
        cart.owner = { name: "ann", address: { city: "Bonn" } };
      },
      false,
    );
    expect({ ...cart, tags: cart.tags, items: [...cart.items], owner: cart.owner }).toMatchObject({
      tags: ["new", "red"],
      items: [["bolt", { count: 1 }]],
      owner: undefined,
    });
    expect(cart.big).toBe(2n ** 70n);
  });

  test("refuse changes within a value, also through the variable that it came from", () => {
    const { changes, cart } = tracked();
    changes.begin();
    const item = { count: 1 };
    const owner = { name: "ann", address: { city: "Bonn" } };
    cart.items.set("bolt", item);
    cart.owner = owner;
    const map = new Map([["nut", { count: 2 }]]);
    cart.items = map;
    for (const change of [
      () => item.count++,
      () => cart.tags.push("x"),
      () => {
        owner.address.city = "Köln";
      },
      () => cart.at.setTime(0),
      () => map.set("x", { count: 1 }),
      () => Object.assign(cart, { other: 1 }),
    ]) {
      expect(change).toThrow(TypeError);
    }
  });

  test("give each reader a copy of bytes, which cannot be frozen", () => {
    const { changes, cart } = tracked();
    changes.begin();
    cart.bytes[0] = 9;
    expect(cart.bytes).toEqual(new Uint8Array([1, 2, 3]));
  });

  test.each([
    [{ value: () => 1 }, "value: a function cannot be"],
    [{ value: { list: [1, new (class Point {})()] } }, "value.list[1]: an instance of Point cannot be"],
    [{ value: new Map([["a b", { x: Symbol("s") }]]) }, 'value["a b"].x: a symbol cannot be'],
    [{ value: new Map([[{}, 1]]) }, "value: an object as a key of a Map or an element of a Set cannot be"],
    [{ value: ["\ud800"] }, "value[0]: a string with half a surrogate pair cannot be"],
  ])("refuse %j, with the path", (instance, message) => {
    const changes = new Changes();
    changes.begin();
    expect(() => trackFields(instance, changes)).toThrow(message);
  });

  test("refuse a circle", () => {
    const circle: unknown[] = [];
    circle.push(circle);
    expect(() => trackFields({ circle }, new Changes())).toThrow("in a cycle");
  });

  test("are changed by calls alone", () => {
    const { cart } = tracked();
    expect(() => {
      cart.tags = [];
    }).toThrow("changed by its methods alone");
    expect(() => cart.items.set("x", { count: 1 })).toThrow("changed by its methods alone");
    expect(() => cart.items.clear()).toThrow("changed by its methods alone");
  });
});
