import { types } from "node:util";
import type { Classes } from "../../../encoding/values/classes.ts";
import { Encoder } from "../../../encoding/values/encoder.ts";
import type { Json } from "../../../encoding/values/format.ts";
import { Refusal } from "../../../encoding/values/refusal.ts";
import { isImmutable, refuseOverlap } from "./exact-copy.ts";
import type { Fields } from "./properties.ts";
import { INSTANCE_ID } from "./rows.ts";
import type { Stamp, Stamps } from "./stamp.ts";
import { observerOf } from "./tracked-collection.ts";
import type { Whole } from "./whole.ts";

/**
 * Encodes the fields of a small object, once. An object that a pass encounters twice gets an id, and the pass is repeated.
 * Equal states have equal results.
 */
export class WholeEncoder extends Encoder {
  readonly #instance: object;
  readonly #classes: Classes;
  #stamp: Stamp;
  #ids: Map<object, number> | undefined;
  /** The objects that this pass has encountered twice. */
  #repeated: Set<object> | undefined;
  #views: NodeJS.TypedArray[] | undefined;

  constructor(instance: object, classes: Classes, stamps: Stamps) {
    super(classes, true);
    this.#instance = instance;
    this.#classes = classes;
    this.#stamp = { owner: stamps };
  }

  /** The result shares parts with the values, so stringify it at once. @throws Refusal */
  run(values: Fields): Pick<Whole, "fields" | "shared"> {
    for (;;) {
      const fields = { ...values };
      for (const name of Object.keys(fields)) fields[name] = this.encode(fields[name]);
      let shared: Json[] | undefined;
      // The loop also visits the objects that it adds.
      for (const linked of this.#ids?.keys() ?? []) {
        shared ??= [];
        shared.push(this.encodeBody(linked));
      }
      if (this.#repeated === undefined) {
        refuseOverlap(this.#views ?? []);
        return { fields, shared };
      }
      for (const value of this.#repeated) this.#assignId(value);
      this.#repeated = undefined;
      this.#views = undefined;
      this.#stamp = { ...this.#stamp };
    }
  }

  protected link(value: object, isForced: boolean): number | undefined {
    if (value === this.#instance) return INSTANCE_ID;
    const id = this.#ids?.get(value);
    if (id !== undefined) return id;
    const stamp = this.#stamp;
    const before = stamp.owner.set(value, stamp, isImmutable(value, this.#classes));
    if (before === stamp) {
      this.#repeated ??= new Set();
      this.#repeated.add(value);
      // Any id will do, since the pass is repeated.
      return INSTANCE_ID;
    }
    if (before === undefined && (types.isMap(value) || types.isSet(value)) && observerOf(value) !== undefined) {
      throw new Refusal(value, "a collection of another replicated object");
    }
    return isForced ? this.#assignId(value) : undefined;
  }

  protected override onBytes(view: NodeJS.TypedArray): void {
    this.#views ??= [];
    this.#views.push(view);
  }

  #assignId(value: object): number {
    this.#ids ??= new Map();
    return this.#ids.set(value, this.#ids.size + 1).size;
  }
}
