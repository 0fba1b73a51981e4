import { types } from "node:util";
import type { Changes, Undoable } from "./changes.ts";
import { type TrackedCollection, TrackedMap, TrackedSet } from "./collections.ts";
import { keep, read, spoil } from "./kept.ts";
import type { FrozenField } from "./state-format.ts";

/** The state of an object: its fields by name, in the order in which the constructor created them. */
export type Fields = ReadonlyMap<string, Field>;

/** One field of an object. */
export class Field implements Undoable {
  readonly name: string;
  readonly #changes: Changes;
  /** A collection, or what `keep` has returned. */
  #kept: unknown;

  constructor(changes: Changes, name: string, value: unknown) {
    this.#changes = changes;
    this.name = name;
    this.#kept = this.#keep(value);
  }

  get value(): unknown {
    return read(this.#kept);
  }

  set value(value: unknown) {
    this.#changes.add(this, 0, this.#kept);
    this.#kept = this.#keep(value);
  }

  putBack(_number: number, before: unknown): void {
    this.#kept = before;
  }

  /** Takes over the field's value from an earlier instance. */
  takeOver(before: Field): void {
    this.#kept = before.#kept;
  }

  /** The field as it is now, to be read while further calls change it. */
  freeze(): FrozenField {
    const { name, value } = this;
    if (value instanceof TrackedMap) return { name, kind: "Map", entries: value.freeze() };
    if (value instanceof TrackedSet) return { name, kind: "Set", entries: value.freeze() };
    return { name, kind: "value", value };
  }

  #keep(value: unknown): unknown {
    if (types.isMap(value)) return collect(value, new TrackedMap(this.#changes, this.name, value));
    if (types.isSet(value)) return collect(value, new TrackedSet(this.#changes, this.name, value));
    return keep(value, this.name);
  }
}

function collect(from: object, collection: TrackedCollection): TrackedCollection {
  spoil(from);
  return collection;
}

/**
 * Replaces each field of a new instance with a getter and a setter that record every change, transparently to methods.
 * @throws TypeError with the path of a value that cannot be part of the state.
 */
export function trackFields(instance: object, changes: Changes): Fields {
  const fields = new Map<string, Field>();
  for (const name of Object.keys(instance)) {
    const field = new Field(changes, name, Reflect.get(instance, name));
    fields.set(name, field);
    Object.defineProperty(instance, name, {
      get: () => field.value,
      set: (value: unknown) => {
        field.value = value;
      },
    });
  }
  Object.preventExtensions(instance);
  return fields;
}
