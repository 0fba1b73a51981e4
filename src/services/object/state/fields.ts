import { isObject } from "../../../base/is-object.ts";
import { hasSymbols, isPlainProperty } from "../../../encoding/values/encoder.ts";
import { lockedInstance, notAField, removeProperties } from "./properties.ts";
import { type Declaration, FIELD_PREFIX, ROOT_KEY, Row, type Shape, type Tracker } from "./rows.ts";
import { observerOf } from "./tracked-collection.ts";

export class Field extends Row {
  readonly id: number;
  value: unknown = undefined;

  constructor(id: number) {
    super();
    this.id = id;
  }

  get key(): string {
    return FIELD_PREFIX + this.id;
  }
}

/** A property of the instance, and its backing field. */
interface Property {
  readonly name: string;
  readonly field: Field;
  readonly get: () => unknown;
}

/**
 * The instance and the row that lists its fields. Each field is an accessor, so that a call pays only for the fields
 * that it uses. Fields that a call adds or deletes are detected when it has returned.
 */
export class Root extends Row {
  readonly instance: object;
  /** See `Shape`. */
  version = 0;
  declared: readonly string[] = [];
  compatibleSince: number | undefined = undefined;
  readonly #tracker: Tracker;
  #properties: readonly Property[] = [];
  /** The field whose getter was last called outside a call. */
  #probed: Field | undefined;

  constructor(tracker: Tracker, instance: object) {
    super();
    this.#tracker = tracker;
    this.instance = instance;
  }

  get key(): string {
    return ROOT_KEY;
  }

  get shape(): Shape {
    const fields = this.#properties.map(({ name, field }) => [name, field.id] as const);
    return { version: this.version, fields, declared: this.declared, compatibleSince: this.compatibleSince };
  }

  declare({ version, declared, compatibleSince }: Declaration): void {
    this.version = version;
    this.declared = declared;
    this.compatibleSince = compatibleSince;
  }

  /** The values of the fields by name, without touching them. */
  values(): Record<string, unknown> {
    return Object.fromEntries(this.#properties.map(({ name, field }) => [name, field.value]));
  }

  /** Whether the instance has exactly the accessors of its fields. No call may be running. */
  get isIntact(): boolean {
    const { instance } = this;
    const keys = Object.getOwnPropertyNames(instance);
    if (keys.length !== this.#properties.length || hasSymbols(instance) || !Object.isExtensible(instance)) return false;
    return this.#properties.every(({ name, field }, at) => {
      if (keys[at] !== name) return false;
      this.#probed = undefined;
      Reflect.get(instance, name);
      return this.#probed === field;
    });
  }

  /**
   * Adopts the properties that the running call has added, deleted or redefined.
   * @throws TypeError for a property that cannot be a field.
   */
  reconcile(): void {
    const tracker = this.#tracker;
    tracker.touch(this);
    if (!Object.isExtensible(this.instance)) throw lockedInstance();
    const before = new Map(this.#properties.map((property) => [property.name, property]));
    const fields = Reflect.ownKeys(this.instance).map((name): [string, Field] => {
      const found = Object.getOwnPropertyDescriptor(this.instance, name) as PropertyDescriptor;
      const known = typeof name === "string" ? before.get(name) : undefined;
      const isOurs = known !== undefined && found.get === known.get;
      if (typeof name === "symbol" || !isPlainProperty(isOurs ? { ...found, writable: true } : found))
        throw notAField(name);
      before.delete(name);
      const field = known?.field ?? new Field(tracker.newId());
      if (!isOurs) this.#write(field, found.value);
      return [name, field];
    });
    for (const { field } of before.values()) {
      tracker.touch(field);
      field.isDeleted = true;
    }
    this.install(fields);
  }

  /** Gives the instance these fields and no other properties. @returns false if it cannot be changed. */
  install(fields: readonly (readonly [name: string, field: Field])[]): boolean {
    const { instance } = this;
    if (!removeProperties(instance)) return false;
    const write = (field: Field, value: unknown) => this.#write(field, value);
    this.#properties = fields.map(([name, field]) => {
      const get = () => this.#read(field);
      function set(this: object, value: unknown): void {
        if (this === instance) write(field, value);
        else Object.defineProperty(this, name, { value, writable: true, enumerable: true, configurable: true });
      }
      Object.defineProperty(instance, name, { get, set, enumerable: true, configurable: true });
      return { name, field, get };
    });
    return true;
  }

  #read(field: Field): unknown {
    const { value } = field;
    if (!this.#tracker.isOpen) this.#probed = field;
    else if (!field.isTouched && isObject(value)) {
      const table = observerOf(value);
      if (table === undefined) this.#tracker.touch(field);
      else table.onAccess();
    }
    return value;
  }

  #write(field: Field, value: unknown): void {
    this.#tracker.touch(field);
    field.value = value;
  }
}
