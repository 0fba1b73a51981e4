import { randomInt } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import _ from "lodash";
import { nanoid } from "nanoid";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { emit } from "../../../src/index.ts";
import { MemoryCluster } from "./memory-cluster.ts";

// biome-ignore lint/suspicious/noExplicitAny: the steps treat the fields in any way.
type Step = (self: any) => unknown;

class Money {
  cents: number;

  constructor(cents: number) {
    this.cents = cents;
    Object.freeze(this);
  }

  get euros(): number {
    return this.cents / 100;
  }
}

/** An object whose one method runs any step. */
async function openSteps(cluster = new MemoryCluster(), classes: object = { Money }) {
  const steps: Step[] = [];
  class Steps {
    static readonly classes = classes;
    map = new Map();
    run(at: number): unknown {
      return steps[at]?.(this);
    }
  }
  const { object } = await cluster.open(Steps);
  return { cluster, run: (step: Step) => object.run(steps.push(step) - 1) };
}

const set = (fields: () => object) => (self: object) => void Object.assign(self, fields());
const DEFAULTS = { tags: [] as string[] };

test.each<[string, ...Step[]]>([
  [
    "lodash",
    set(() => ({ settings: { a: { b: 1 } } })),
    (self) =>
      _.merge(self.settings, { a: { c: [2] } }) && _.set(self, "settings.x[3].y", 1) && self.map.set(1, {}).size,
    (self) => [_.cloneDeep(self.map), _.isEqual(self.map, new Map([[1, {}]])), self.settings],
  ],
  [
    "structuredClone and deep comparison of a Map",
    (self) => self.map.set("a", { n: 1 }).size,
    (self) => [structuredClone(self), isDeepStrictEqual(self.map, new Map([["a", { n: 1 }]]))],
  ],
  [
    "a value in two entries and a field",
    (self) => void self.map.set("a", Object.assign(self, { last: { n: 0 } }).last).set("b", self.last),
    (self) => self.map.get("a").n++,
    (self) => [self.map.get("b"), self.last === self.map.get("a")],
  ],
  [
    "a Map that is rebuilt, moved and shared",
    (self) => self.map.set("a", { n: 1 }).set("b", { n: 2 }).size,
    (self) => set(() => ({ old: [self.map], map: new Map([...self.map].slice(1)) }))(self),
    (self) => self.old[0].get("b").n++,
    (self) => [self.map, self.old],
  ],
  [
    "a list that is 20,000 deep",
    set(() => ({ list: Array.from({ length: 20_000 }).reduce((next) => ({ next }), null) })),
    (self) => {
      let length = 0;
      for (let node = self.list; node !== null; node = node.next) node.at = length++;
      return length;
    },
    (self) => self.list.next.next.at,
  ],
  [
    "listed classes, holes and the result of match",
    set(() => ({ price: new Money(250), seats: [], found: "ab".match(/(?<x>b)/) })),
    (self) => Object.assign(self.seats, { 1000000: 1 }).length,
    (self) => [self.price.euros, self.price instanceof Money, Object.keys(self.seats), self.found.groups.x],
  ],
])("%s: as a plain instance, with a restart after each call", async (_name, ...steps) => {
  const cluster = new MemoryCluster();
  const plain = { map: new Map() };
  for (const step of steps) {
    const { run } = await openSteps(cluster);
    expect(await run(step)).toEqual(step(plain));
  }
});

test("a module's constant that two calls store stays shared", async () => {
  const { cluster, run } = await openSteps();
  for (const key of ["a", "b"]) await run((self) => self.map.set(key, DEFAULTS).size);
  await run((self) => self.map.get("a").tags.push("x"));
  expect(await (await openSteps(cluster)).run((self) => self.map.get("b"))).toEqual({ tags: ["x"] });
});

test("what nanoid, crypto, Intl and zod have produced is stored", async () => {
  const { cluster, run } = await openSteps();
  const clock = new Intl.DateTimeFormat("en", { second: "2-digit", fractionalSecondDigits: 3 });
  const made = () => [nanoid(), randomInt(2 ** 40), clock.format(), z.object({ n: z.number().default(1) }).parse({})];
  const told = await run((self) => self.map.set("made", made()));
  expect(await (await openSteps(cluster)).run((self) => self.map)).toEqual(told);
});

test.each<[string, Step]>([
  ["map.a.f[0]: a function cannot be", (self) => void self.map.set("a", { f: [() => 1] })],
  ["s: a symbol cannot be", set(() => ({ s: Symbol("s") }))],
  ["list it in `static classes`", set(() => ({ p: new (class Point {})() }))],
  ["m: an instance of Cache, which extends Map,", set(() => ({ m: new (class Cache extends Map {})() }))],
  [
    "o: an object with the getter or setter .n",
    set(() => ({ o: Object.defineProperty({}, "n", { get: Date.now, enumerable: true }) })),
  ],
  [
    "m: an instance of Tagged",
    set(() => {
      class Tagged extends Map {}
      Object.defineProperty(Tagged.prototype, Symbol.toStringTag, { value: "Tagged" });
      return { m: new Tagged() };
    }),
  ],
  ["o: an object with the hidden property Symbol(s)", set(() => ({ o: { [Symbol("s")]: 1 } }))],
  ["o: a Proxy", set(() => ({ o: new Proxy({}, {}) }))],
  [
    "views[1]: a view of the same memory",
    set(() => ({ views: [new Uint8Array(4)].flatMap((all) => [all, all.subarray(1)]) })),
  ],
  ["map: a Map with the property a", (self) => void Object.assign(self.map, { a: 1 })],
  ["run(): an iterator cannot be", (self) => self.map.keys()],
  ["run() returns the object itself", (self) => self],
  ["run() returned a promise", () => Promise.reject(new Error("later"))],
  ["cannot be frozen", (self) => void Object.freeze(self)],
])("is refused, and leaves nothing behind: %s", async (message, step) => {
  const { cluster, run } = await openSteps();
  const { rows } = cluster;
  const refused = run((self) => {
    self.map.set("other", 1);
    emit("never");
    return step(self);
  });
  await expect(refused).rejects.toThrow(message);
  expect(await run((self) => [{ ...self }, Object.keys(self.map)])).toEqual([{ map: new Map() }, []]);
  expect([cluster.rows, cluster.events().last]).toEqual([rows, 0]);
});

test.each<[string, Step]>([
  ["map: a Map with the property a", (self) => void Object.assign(self.map, { a: 1 })],
  ["map: a Map that is changed through Map.prototype", (self) => void Map.prototype.set.call(self.map, 1, 1)],
])("is refused in a large object: %s", async (message, step) => {
  const { run } = await openSteps();
  await run(set(() => ({ padding: "x".repeat(5_000) })));
  await expect(run(step)).rejects.toThrow(message);
  expect(await run((self) => [self.map, Object.keys(self.map)])).toEqual([new Map(), []]);
});

test("an error is the object that was thrown, and nothing that enters or leaves a call aliases the state", async () => {
  const error = new Error("mine");
  class Box {
    kept = { n: 0 };
    keep(given: { n: number }) {
      if (given.n < 0) throw error;
      this.kept = given;
      emit(given);
      given.n++;
      return given;
    }
    show() {
      return this.kept;
    }
  }
  const cluster = new MemoryCluster();
  const { object } = await cluster.open(Box);
  await expect(object.keep({ n: -1 })).rejects.toBe(error);
  const given = { n: 1 };
  const kept = object.keep(given);
  given.n = 100;
  (await kept).n = 200;
  expect([await object.show(), cluster.events().events]).toEqual([{ n: 2 }, ['[{"n":1}]']]);
});

test("code that does not list a class keeps its instances, and names the class when one is used", async () => {
  const { cluster, run } = await openSteps();
  await run(set(() => ({ prices: [new Money(100)] })));
  const older = await openSteps(cluster, {});
  await older.run((self) => self.prices.push(1));
  await expect(older.run((self) => self.prices[0].euros)).rejects.toThrow("a stored instance of Money");
  expect(await run((self) => [self.prices[0].euros, self.prices[1]])).toEqual([1, 1]);
});

test.each<[string, Step]>([
  ["push", (self) => self.items.push({ id: -1 })],
  ["shift and push", (self) => self.items.push(self.items.shift())],
  ["splice", (self) => self.items.splice(50_000, 1, { id: "longer than before" }).length],
])("%s on an array of 100,000 writes a small part of it", async (_name, step) => {
  const made = () => ({ items: Array.from({ length: 100_000 }, (_item, id) => ({ id })) });
  const { cluster, run } = await openSteps();
  await run(set(made));
  const { logBytes } = cluster;
  await run(step);
  expect(cluster.logBytes - logBytes).toBeLessThan(16_000);
  const plain = made();
  step(plain);
  expect(await (await openSteps(cluster)).run((self) => JSON.stringify(self.items))).toBe(JSON.stringify(plain.items));
});

test("events are bounded in bytes", async () => {
  const { cluster, run } = await openSteps();
  for (let count = 0; count < 100; count++) await run(() => emit("x".repeat(500_000)));
  expect(cluster.events()).toMatchObject({ first: 34, last: 100 });
});

test("a date of fake timers is stored as a date", async () => {
  onTestFinished(() => void vi.useRealTimers());
  const { cluster, run } = await openSteps();
  vi.useFakeTimers({ now: 5, toFake: ["Date"] });
  await run(set(() => ({ at: new Date() })));
  vi.useRealTimers();
  expect(await run((self) => self.at.setTime(self.at.getTime() + 1))).toBe(6);
  expect(await (await openSteps(cluster)).run((self) => self.at)).toEqual(new Date(6));
});
