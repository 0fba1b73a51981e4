import type { Changes } from "./changes.ts";
import { Entries } from "./entries.ts";
import { keep, read } from "./kept.ts";
import { checkKey } from "./values.ts";

// The `Map` and `Set` in a field of a replicated object. To a method they behave like ordinary ones.

const inspected = Symbol.for("nodejs.util.inspect.custom");

/** A collection whose changes can be undone, and which can be frozen for a snapshot. */
export type TrackedCollection = TrackedMap | TrackedSet;

export class TrackedMap extends Map<unknown, unknown> {
  readonly #name: string;
  readonly #entries: Entries;

  /** @param name the field's name, for errors. */
  constructor(changes: Changes, name: string, from: Iterable<readonly [key: unknown, value: unknown]>) {
    super();
    this.#name = name;
    this.#entries = new Entries(changes);
    for (const [key, value] of from) this.set(key, value);
  }

  override get size(): number {
    return this.#entries.size;
  }

  override has(key: unknown): boolean {
    return this.#entries.has(key);
  }

  override get(key: unknown): unknown {
    return read(this.#entries.get(key));
  }

  override set(key: unknown, value: unknown): this {
    const kept = keep(value, this.#name, key);
    if (!this.#entries.replace(key, kept)) this.#entries.add(checkKey(key, this.#name), kept);
    return this;
  }

  override getOrInsert(key: unknown, value: unknown): unknown {
    return this.getOrInsertComputed(key, () => value);
  }

  override getOrInsertComputed(key: unknown, make: (key: unknown) => unknown): unknown {
    if (!this.has(key)) this.set(key, make(key));
    return this.get(key);
  }

  override delete(key: unknown): boolean {
    return this.#entries.delete(key);
  }

  override clear(): void {
    this.#entries.clear();
  }

  override forEach(callback: (value: unknown, key: unknown, map: Map<unknown, unknown>) => void, self?: unknown): void {
    for (const [key, value] of this) callback.call(self, value, key, this);
  }

  override *entries(): MapIterator<[unknown, unknown]> {
    for (const entry of this.#entries) {
      entry[1] = read(entry[1]);
      yield entry;
    }
  }

  override *keys(): MapIterator<unknown> {
    for (const [key] of this.#entries) yield key;
  }

  override *values(): MapIterator<unknown> {
    for (const [, value] of this.#entries) yield read(value);
  }

  override [Symbol.iterator](): MapIterator<[unknown, unknown]> {
    return this.entries();
  }

  /** See `Entries.freeze`. */
  freeze(): Iterable<[key: unknown, value: unknown]> {
    return readEach(this.#entries.freeze());
  }

  [inspected](): unknown {
    return new Map(this);
  }
}

function* readEach(entries: Iterable<[key: unknown, kept: unknown]>): Generator<[key: unknown, value: unknown]> {
  for (const [key, kept] of entries) yield [key, read(kept)];
}

export class TrackedSet extends Set<unknown> {
  readonly #name: string;
  readonly #entries: Entries;

  /** @param name the field's name, for errors. */
  constructor(changes: Changes, name: string, from: Iterable<unknown>) {
    super();
    this.#name = name;
    this.#entries = new Entries(changes);
    for (const item of from) this.add(item);
  }

  override get size(): number {
    return this.#entries.size;
  }

  override has(item: unknown): boolean {
    return this.#entries.has(item);
  }

  override add(item: unknown): this {
    if (!this.has(item)) this.#entries.add(checkKey(item, this.#name), undefined);
    return this;
  }

  override delete(item: unknown): boolean {
    return this.#entries.delete(item);
  }

  override clear(): void {
    this.#entries.clear();
  }

  override forEach(callback: (item: unknown, again: unknown, set: Set<unknown>) => void, self?: unknown): void {
    for (const item of this) callback.call(self, item, item, this);
  }

  override *entries(): SetIterator<[unknown, unknown]> {
    for (const item of this) yield [item, item];
  }

  override *keys(): SetIterator<unknown> {
    for (const [item] of this.#entries) yield item;
  }

  override values(): SetIterator<unknown> {
    return this.keys();
  }

  override [Symbol.iterator](): SetIterator<unknown> {
    return this.keys();
  }

  /** See `Entries.freeze`. */
  freeze(): Iterable<[item: unknown, nothing: unknown]> {
    return this.#entries.freeze();
  }

  [inspected](): unknown {
    return new Set(this);
  }
}

// These methods would bypass `#entries`, so they run on a plain copy.
for (const name of [
  ...["union", "intersection", "difference", "symmetricDifference"],
  ...["isSubsetOf", "isSupersetOf", "isDisjointFrom"],
]) {
  const method = Reflect.get(Set.prototype, name) as (other: unknown) => unknown;
  Object.defineProperty(TrackedSet.prototype, name, {
    value: function (this: TrackedSet, other: unknown): unknown {
      return method.call(new Set(this), other);
    },
  });
}
