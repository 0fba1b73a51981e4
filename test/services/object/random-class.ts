import { types } from "node:util";
import { type Random, seededRandom } from "../../../src/base/random.ts";

// Classes with random fields, and methods that change them at random. What a method does depends only on its seed and on
// the state, so a plain instance that is given the same calls must stay equal.

// biome-ignore lint/suspicious/noExplicitAny: the methods treat any value in any way.
type Any = any;

class Money {
  cents: unknown = 0;
  get label(): string {
    return `${typeof this.cents} cents`;
  }
}

const PRIMITIVES = [0, -0, 1, 2, 1.5, Number.NaN, "", "a", "b", '"$"\n\t\ud800😀', true, null, undefined, 2n ** 70n];
const NAMES = ["a", "b", "c", "$", "7", "__proto__", "constructor", "toJSON"];
const FIELDS = ["one", "two", "three", "four", "five", "0"];

function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[Math.floor(random() * items.length)] as Item;
}

function define(target: object, key: string, value: unknown): void {
  if (Object.hasOwn(target, key)) Reflect.set(target, key, value);
  else Reflect.defineProperty(target, key, { value, writable: true, enumerable: true, configurable: true });
}

function isObject(value: unknown): value is Any {
  return typeof value === "object" && value !== null;
}

/** A new value. `held` are objects of the state, which it may share. */
function make(random: Random, held: readonly unknown[], depth = 0): unknown {
  const inner = () => make(random, held, depth + 1);
  const some = (most = 4) => Array.from({ length: Math.floor(random() * most) }, inner);
  const filled = (target: object) => {
    for (const value of some()) define(target, pick(random, NAMES), value);
    return target;
  };
  const chance = random();
  if (chance < 0.2 && held.length > 0) return pick(random, held);
  if (chance < 0.3 + 0.2 * depth) return pick(random, PRIMITIVES);
  return pick<() => unknown>(random, [
    some,
    some,
    () => filled({}),
    () => filled({}),
    () => filled(Object.create(null)),
    () => filled(new Money()),
    () => pick(random, [Object.freeze, Object.seal])(filled({})),
    () => new Map(some().map((value) => [random() < 0.8 ? pick(random, PRIMITIVES) : inner(), value])),
    () => new Map(some().map((value) => [pick(random, PRIMITIVES), value])),
    () => new Set(some()),
    () => new Date(Math.floor(random() * 1e12)),
    () => pick(random, [Buffer.from("abc"), new Uint32Array(3), new Float64Array(2)]),
    () => (random() < 0.2 ? new Map(Array.from({ length: 130 }, (_, at) => [at, at % 40 ? at : inner()])) : []),
    () => (random() < 0.2 ? Array.from({ length: 900 }, (_, at) => `item 😀 ${at}`) : {}),
  ])();
}

/** One of the values in an object, reached as a program would reach it. */
function childOf(random: Random, value: Any): unknown {
  if (value instanceof Map) {
    const key = pick(random, [...value.keys()]);
    return random() < 0.2 ? key : random() < 0.8 ? value.get(key) : pick(random, [...value.values()]);
  }
  if (value instanceof Set) return pick(random, [...value]);
  return value[pick(random, Object.keys(value)) ?? "none"];
}

function change(random: Random, target: Any, value: () => unknown): void {
  const act = (...ways: (() => unknown)[]) => pick(random, ways)();
  if (target instanceof Map || target instanceof Set) {
    const key = random() < 0.5 ? pick(random, [...target.keys()]) : random() < 0.8 ? pick(random, PRIMITIVES) : value();
    const put = () => (target instanceof Map ? target.set(key, value()) : target.add(key));
    const remove = () => target.delete(key);
    act(
      put,
      put,
      put,
      remove,
      remove,
      () => [remove(), put()],
      () => random() < 0.2 && target.clear(),
    );
  } else if (target instanceof Date) target.setUTCDate(Math.floor(random() * 28));
  else if (types.isTypedArray(target)) (target as Uint8Array)[Math.floor(random() * 2)] = Math.floor(random() * 100);
  else if (Array.isArray(target)) {
    const at = Math.floor(random() * (target.length + 2));
    act(
      () => target.push(value()),
      () => target.shift(),
      () => target.splice(at, 1, value(), value()),
      () => target.sort((one, other) => (typeof one).localeCompare(typeof other)),
      () => define(target, String(at), value()),
      () => random() < 0.2 && define(target, "name", value()),
    );
  } else {
    const name = pick(random, NAMES);
    act(
      () => define(target, name, value()),
      () => define(target, name, value()),
      () => Reflect.deleteProperty(target, name),
      () => random() < 0.1 && Object.freeze(target),
    );
  }
}

/** Describes everything that can be observed of a value, with a number for the identity of each object. */
function describe(root: unknown): string {
  const numbers = new Map<unknown, number>();
  const name = (value: unknown): string => {
    if (!isObject(value)) return Object.is(value, -0) ? "-0" : `${typeof value} ${JSON.stringify(String(value))}`;
    if (!numbers.has(value)) numbers.set(value, numbers.size);
    return `#${numbers.get(value)}`;
  };
  const lines = [name(root)];
  for (const value of numbers.keys() as Iterable<Any>) {
    const kind = value === root ? "root" : (Object.getPrototypeOf(value)?.constructor.name ?? "dictionary");
    const isCollection = value instanceof Map || value instanceof Set;
    const parts = isCollection ? [...value.entries()].flat() : Object.entries(value).flat();
    const more = [Object.isFrozen(value), Object.isSealed(value), value instanceof Date ? value.getTime() : ""];
    if (Array.isArray(value)) more.push(value.length);
    if (value instanceof Money) more.push(value.label);
    lines.push(`${name(value)} ${kind} ${more} ${parts.map(name)}`);
  }
  return lines.join("\n");
}

/** A class whose fields follow from the seed. Each release after 0 declares another field. Without `shares`, its values are trees. */
export function randomClass(seed: number, release: number, shares = true) {
  return class Generated {
    static readonly classes = { Money: { class: Money, optional: ["cents"] } };
    static readonly reads = ["show", "count"] as const;
    tickets = 0;

    constructor() {
      const random = seededRandom(seed);
      const held: unknown[] = [];
      for (const field of FIELDS.slice(0, 4)) {
        const value = random() < 0.4 ? new Map() : make(random, shares ? held : []);
        define(this, field, value);
        if (isObject(value)) held.push(value);
      }
      if (release > 0) define(this, `release${release}`, new Map([[release, [release]]]));
    }

    /** Makes some changes. @returns the call's place in the order of those that took effect, and what it has seen. */
    change(callSeed: number, throws: boolean): { readonly ticket: number; readonly seen: string } {
      const random = seededRandom(callSeed);
      const held: unknown[] = random() < 0.1 ? [this] : [];
      const seen: string[] = [];
      const fields = () => Object.keys(this).filter((field) => field !== "tickets");
      for (let steps = 1 + random() * 4; steps > 1; steps--) {
        let target: unknown = Reflect.get(this, pick(random, fields()) ?? "none");
        while (isObject(target) && target !== this && held.push(target) && random() < 0.6) {
          const child = childOf(random, target);
          if (isObject(child)) target = child;
          else seen.push(describe(child));
        }
        const value = () => make(random, shares ? held : []);
        if (isObject(target) && target !== this && random() < 0.85) change(random, target, value);
        else if (random() < 0.85) Reflect.set(this, pick(random, FIELDS), value());
        else Reflect.deleteProperty(this, pick(random, fields()) ?? "none");
      }
      if (throws) throw new RangeError("as planned");
      return { ticket: ++this.tickets, seen: seen.join() };
    }

    show(): string {
      return describe(this);
    }

    count(): number {
      return this.tickets;
    }

    clear(): void {
      for (const field of Object.keys(this)) Reflect.deleteProperty(this, field);
    }
  };
}
