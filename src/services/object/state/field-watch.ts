import { isObject } from "../../../base/is-object.ts";
import { defineField } from "../../../encoding/values/decoder.ts";
import { watches } from "../../../encoding/values/watched.ts";

/** Called each time before the method gets the object that a field held at first. It may throw. */
type OnObtain = (field: string, value: object) => void;

/** Replaces some fields by accessors while a method runs, to see which of them it reads and assigns, and which objects it obtains. */
export class FieldWatch {
  /** Fields that were added or redefined are included once `during` has returned. */
  readonly assigned = new Set<string>();
  /** The fields whose value the method has read. */
  readonly read = new Set<string>();
  readonly #instance: object;
  readonly #fields: readonly string[];
  readonly #onObtain: OnObtain | undefined;
  /** The properties that accessors stand in for. */
  readonly #replaced = new Map<string, { readonly original: PropertyDescriptor; readonly get: () => unknown }>();

  /** @param fields may include some that the instance lacks. */
  constructor(instance: object, fields: readonly string[], onObtain?: OnObtain) {
    this.#instance = instance;
    this.#fields = fields;
    this.#onObtain = onObtain;
  }

  /** Lets a state inspect the real properties of its instance while a method is running. */
  static suspended<Result>(instance: object, inspect: () => Result): Result {
    const watch = watches.get(instance) as FieldWatch | undefined;
    if (watch === undefined) return inspect();
    watch.#uninstall();
    try {
      return inspect();
    } finally {
      watch.#install();
    }
  }

  /** Within a transaction: runs the method. */
  during<Result>(work: () => Result): Result {
    this.#install();
    try {
      return work();
    } finally {
      this.#uninstall();
    }
  }

  /** The value of any own field, or undefined. It does not count as obtained. */
  peek(field: string): unknown {
    const found = Object.getOwnPropertyDescriptor(this.#instance, field);
    if (found === undefined) return undefined;
    const replaced = this.#replaced.get(field);
    return this.#read(replaced !== undefined && found.get === replaced.get ? replaced.original : found);
  }

  #read({ get, value }: PropertyDescriptor): unknown {
    return get ? get.call(this.#instance) : value;
  }

  #install(): void {
    watches.set(this.#instance, this);
    for (const field of this.#fields) {
      const original = Object.getOwnPropertyDescriptor(this.#instance, field);
      if (original !== undefined) this.#replace(field, original);
    }
  }

  /** @param original is itself an accessor in a large object. */
  #replace(field: string, original: PropertyDescriptor): void {
    const [instance, assigned] = [this.#instance, this.assigned];
    const get = () => {
      const value = this.#read(original);
      this.read.add(field);
      if (isObject(value) && !assigned.has(field)) this.#onObtain?.(field, value);
      return value;
    };
    function set(this: object, value: unknown): void {
      if (this === instance) {
        assigned.add(field);
        if (original.set) original.set.call(instance, value);
        else original.value = value;
      } else defineField(this, field, value);
    }
    this.#replaced.set(field, { original, get });
    Reflect.defineProperty(instance, field, { get, set });
  }

  /** A frozen instance keeps the accessors. Its state refuses the call. */
  #uninstall(): void {
    watches.delete(this.#instance);
    for (const field of this.#fields) {
      const found = Object.getOwnPropertyDescriptor(this.#instance, field);
      const replaced = this.#replaced.get(field);
      if (found === undefined) continue;
      if (replaced === undefined || found.get !== replaced.get) this.assigned.add(field);
      else Reflect.defineProperty(this.#instance, field, replaced.original);
    }
    this.#replaced.clear();
  }
}
