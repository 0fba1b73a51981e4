import { expect, test, vi } from "vitest";
import { below, seededRandom } from "../../../../src/base/random.ts";
import { NO_CLASSES } from "../../../../src/encoding/values/classes.ts";
import { Capture } from "../../../../src/services/object/state/capture.ts";
import { LargeState } from "../../../../src/services/object/state/large-state.ts";

// biome-ignore lint/suspicious/noExplicitAny: the steps treat the fields in any way.
type Any = any;
type Step = (self: Any) => unknown;

const rules = { classes: NO_CLASSES, maxLength: Number.POSITIVE_INFINITY };
const rowOf = (id: number) => ({ id, at: new Date(id), tags: ["a"], inner: { n: id } });
const listOf = <Item>(length: number, make: (at: number) => Item) => Array.from({ length }, (_, at) => make(at));

function fill(self: Any, length: number): void {
  self.list = listOf(length, rowOf);
  self.nested = { byKey: Object.fromEntries(listOf(length, (at) => [`k${at}`, rowOf(at)])) };
  self.numbers = listOf(length, (at) => at % 3);
  self.frozen = listOf(length, (at) => Object.freeze(rowOf(at)));
  self.other = null;
}

function stateOf(length: number) {
  const state = new LargeState({}, rules);
  const run = (step: Step) => {
    state.transact(() => step(state.instance), false);
    state.seal();
    state.keep();
  };
  run((self) => fill(self, length));
  return { state, run };
}

/** The values that the stored rows stand for. */
function loaded(state: LargeState): Any {
  const copy = new LargeState({}, rules);
  copy.applyRows((visit) => {
    for (const [key, text] of state.texts()) visit(key, text);
  });
  return copy.instance;
}

/** A text that differs for any two values that behave differently. */
function describeValue(value: Any, seen = new Map<object, number>()): string {
  if (typeof value !== "object" || value === null) return Object.is(value, -0) ? "-0" : `${typeof value} ${value}`;
  if (seen.has(value)) return `#${seen.get(value)}`;
  seen.set(value, seen.size);
  const contents = value instanceof Map ? [...value.values()] : value instanceof Date ? [+value] : [value.length];
  const parts = [...Object.keys(value), ...Object.values(value), ...contents].map((part) => describeValue(part, seen));
  return `${value.constructor?.name} ${Object.isFrozen(value)} ${Object.isExtensible(value)}(${parts})`;
}

test.each<[string, Step]>([
  ["a push", (self) => self.list.push(rowOf(0))],
  ["a shift", (self) => self.list.shift()],
  ["a copy with one more", (self) => (self.list = [rowOf(0), ...self.list])],
  ["a change in the middle", (self) => self.list[1_000].inner.n++],
  ["a new key", (self) => (self.nested.byKey[`new${Object.keys(self.nested.byKey).length}`] = rowOf(0))],
  ["a push of a number", (self) => self.numbers.push(1)],
  ["a push of a frozen object", (self) => self.frozen.push(Object.freeze(rowOf(0)))],
])("%s encodes only the members near it, however often it is repeated", (_, step) => {
  const { run } = stateOf(2_000);
  for (let count = 0; count < 100; count++) run(step);
  const encode = vi.spyOn(Capture.prototype, "encode");
  run(step);
  const calls = encode.mock.calls.length;
  encode.mockRestore();
  expect(calls).toBeLessThan(1_500);
});

test.each<[string, Step]>([
  ["hidden property x", (row) => Object.defineProperty(row, "x", { value: 1 })],
  ["hidden property id", (row) => Object.defineProperty(row, "id", { enumerable: false })],
  ["hidden property Symbol(s)", (row) => (row.inner[Symbol("s")] = 1)],
  ["hidden property Symbol(s)", (row) => (row.tags[Symbol("s")] = 1)],
  ["getter or setter .id", (row) => Object.defineProperty(row, "id", { get: () => 70 })],
  ["read-only property .id", (row) => Object.defineProperty(row, "id", { writable: false })],
  ["a Date with the property x", (row) => (row.at.x = 1)],
  ["inherits from another object", (row) => Object.setPrototypeOf(row, { x: 1 })],
])("a member that was stored before is refused for: %s", (message, spoil) => {
  const { run } = stateOf(200);
  expect(() => run((self) => spoil(self.list[70]))).toThrow(message);
  expect(() => run((self) => spoil(self.nested.byKey.k70))).toThrow(message);
});

test("a member that a later call gets from outside the state stays shared with a field that it does not use", () => {
  const { state, run } = stateOf(200);
  const outside = rowOf(0);
  run((self) => self.list.unshift(outside));
  run((self) => self.list.length);
  run((self) => (self.other = outside.inner));
  const copy = loaded(state);
  expect(copy.other).toBe(copy.list[0].inner);
});

test.each<[string, (row: Any) => unknown]>([
  ["in a field", (row) => row],
  ["in a long array", (row) => [row, ...listOf(100, rowOf)]],
])("another state that takes a member and changes it %s gets a copy, and the owner keeps its own", (_, hold) => {
  const [owner, borrower] = [stateOf(200), stateOf(200)];
  let lent: Any;
  owner.run((self) => (lent = self.list[70]));
  borrower.run((self) => {
    lent.id = -1;
    self.other = hold(lent);
  });
  lent.id = -2;
  owner.run((self) => expect(self.list[70].id).toBe(70));
  borrower.run((self) => expect([self.other].flat()[0].id).toBe(-1));
});

test("an array whose members each call replaces keeps one block, and all again once they stay", () => {
  const { state, run } = stateOf(0);
  run((self) => (self.list = listOf(2_000, rowOf)));
  const { blockBytes } = state;
  for (let count = 0; count < 3; count++) {
    run((self) => (self.list = listOf(2_000, rowOf)));
    expect(state.blockBytes).toBeLessThan(blockBytes / 20);
  }
  run((self) => self.list.shift());
  expect(state.blockBytes).toBeGreaterThan(blockBytes * 0.9);
});

test("a state counts the memory of its blocks, until they are dropped", () => {
  const { state, run } = stateOf(2_000);
  const { blockBytes } = state;
  expect(() => run((self) => self.list.push(() => {}))).toThrow("a function");
  expect(state.blockBytes).toBeLessThan(blockBytes - 2_000 * 100);
  state.dropBlocks();
  expect(state.blockBytes).toBe(0);
  run((self) => [self.list.length, self.nested.byKey.k0, self.numbers.length, self.frozen.length]);
  expect(state.blockBytes).toBe(blockBytes);
});

/** Each gets a row of a long container, a position, and the instance. */
const CHANGES: readonly ((row: Any, at: number, self: Any) => unknown)[] = [
  () => {},
  (row, at) => Reflect.set(row, "id", [0, -0, undefined, Number.NaN, "0"][at % 5]),
  (row) => Reflect.deleteProperty(row, "id"),
  (row, at) => Reflect.set(row.inner, "n", at),
  (row, at) => row.at.setTime(at),
  (row, at) => Reflect.set(row.tags, ["0", "1", "5", "named"][at % 4] as string, at),
  (row) => Reflect.deleteProperty(row.tags, "named"),
  (row, at) => [Object.freeze, Object.seal, Object.preventExtensions][at % 3]?.(row.inner),
  (row) => Reflect.setPrototypeOf(row.inner, null),
  (row, at) => Reflect.set(row, "map", new Map([[1, at]])),
  (row, at) => row.map?.set(2, at),
  (row) => Reflect.set(row, "long", listOf(70, rowOf)),
  (row, at) => row.long && Reflect.set(row.long[at % 70], "id", -at),
  (row, _at, self) => Reflect.set(row, "owner", self),
  (row, at, self) => (self.other = [row, row.inner, row.tags, new Map([[row, 1]]), null][at % 5]),
  (row, at, self) => self.list.splice(at, 0, row),
  (_row, at, self) => self.list.splice(at, at % 3, rowOf(at)),
  (_row, at, self) => (self.other = self.list.splice(at, 1, rowOf(at))),
  (_row, at, self) => (self.other = at % 2 ? self.list.slice(at, at + 70) : null),
  (_row, _at, self) => self.list.reverse(),
  (_row, _at, self) => (self.list = self.list.map((row: Any) => ({ ...row }))),
  (_row, at, self) => self.numbers.splice(at, at % 2, at % 4 ? 1 : -0),
  (_row, at, self) => delete self.nested.byKey[`k${at}`],
  (_row, at, self) => {
    const key = [`${at}`, `"${at}`, "__proto__", "toJSON", "$"][at % 5] as string;
    Object.defineProperty(self.nested.byKey, key, { value: at, writable: true, enumerable: true, configurable: true });
  },
];

test.each([1, 2, 3, 4])("the rows equal a plain instance after random changes and undos, seed %i", (seed) => {
  const random = seededRandom(seed);
  const draw = (limit: number) => below(random, limit);
  const { state, run } = stateOf(140);
  const model = {};
  fill(model, 140);
  for (let count = 0; count < 60; count++) {
    const [change, where, position, at] = [CHANGES[draw(CHANGES.length)], draw(3), draw(3) * 40, draw(100)];
    const step: Step = (self) => {
      const row = where === 0 ? self.list[position] : where === 1 ? self.frozen[position] : self.nested.byKey.k101;
      change?.(row, at, self);
    };
    if (draw(16) === 0) state.dropBlocks();
    if (draw(8) === 0) {
      const failing: Step = (self) => [step(self), self.list.push(Symbol())];
      expect(() => run(failing)).toThrow("a symbol");
    } else {
      run(step);
      step(model);
    }
    expect(describeValue(loaded(state)) === describeValue(model), `after change ${count}`).toBe(true);
  }
});

test("members of the first and of a late block are found to be shared", () => {
  const { state, run } = stateOf(0);
  run((self) => (self.list = listOf(2_000, () => ({}))));
  run((self) => (self.other = [self.list[0], self.list.at(-100)]));
  const { list, other } = loaded(state);
  expect(other[0]).toBe(list[0]);
  expect(other[1]).toBe(list.at(-100));
});
