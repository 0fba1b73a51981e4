import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { Decoder } from "../../../encoding/values/decoder.ts";
import { Encoder } from "../../../encoding/values/encoder.ts";
import type { Json } from "../../../encoding/values/format.ts";
import { Refusal } from "../../../encoding/values/refusal.ts";

/**
 * Copies values as storing and loading them would, with the references that they share. Constants are not copied. Nor
 * is anything that cannot be stored, so that storing the result is refused just as storing the original is.
 * @param instance the instance that the values belong to. References to it become references to `standIn`.
 */
export function copyExactly(
  values: readonly unknown[],
  classes: Classes,
  instance: object,
  standIn = instance,
): readonly unknown[] {
  if (!values.some(isObject)) return values;
  const encoder = new LinkingEncoder(classes);
  const copies: object[] = [];
  const decoder = new Decoder(classes, (id) => copies[id] as object);
  for (const value of values) if (isObject(value)) encoder.link(value);
  const bodies: Json[] = [];
  // The loop also visits the objects that it adds.
  for (const original of encoder.ids.keys()) {
    const body = original === instance || isConstant(original, classes) ? undefined : encoder.bodyOf(original);
    bodies.push(body);
    if (body === undefined) copies.push(original === instance ? standIn : original);
    else copies.push(decoder.allocate(body));
  }
  if (overlapIn(encoder.views) !== undefined) return values;
  for (const [id, body] of bodies.entries()) if (body !== undefined) decoder.fill(copies[id] as object, body);
  return values.map((value) => (isObject(value) ? copies[encoder.link(value)] : value));
}

/**
 * Whether an object's own contents cannot change. Freezing does not protect those of a Map, a Set or a Date, nor the
 * private fields that an instance with a codec may have.
 */
export function isImmutable(value: object, classes: Classes): boolean {
  if (!Object.isFrozen(value) || types.isMap(value) || types.isSet(value) || types.isDate(value)) return false;
  return classes.codecOf(value, true) === undefined;
}

/** @throws Refusal if two typed arrays share memory. */
export function refuseOverlap(views: readonly NodeJS.TypedArray[]): void {
  const view = overlapIn(views);
  if (view !== undefined) throw new Refusal(view, "a view of the same memory as another typed array", "store a copy");
}

/** A typed array that shares memory with another one. The two would be independent after a restart. */
function overlapIn(views: readonly NodeJS.TypedArray[]): NodeJS.TypedArray | undefined {
  if (views.length < 2) return undefined;
  const ends = new Map<ArrayBufferLike, number>();
  for (const view of views.toSorted((one, other) => one.byteOffset - other.byteOffset)) {
    if (view.byteLength === 0) continue;
    if (view.byteOffset < (ends.get(view.buffer) ?? 0)) return view;
    ends.set(view.buffer, view.byteOffset + view.byteLength);
  }
  return undefined;
}

/** Whether an object is immutable at every depth. */
export function isConstant(value: object, classes: Classes): boolean {
  if (Object.isExtensible(value)) return false;
  const reached = new Set([value]);
  for (const part of reached) {
    if (!isImmutable(part, classes)) return false;
    for (const { value: inner } of Object.values(Object.getOwnPropertyDescriptors(part))) {
      if (isObject(inner)) reached.add(inner);
    }
  }
  return true;
}

/** Encodes every object by reference. */
export class LinkingEncoder extends Encoder {
  readonly ids = new Map<object, number>();
  readonly views: NodeJS.TypedArray[] = [];

  constructor(classes: Classes) {
    super(classes, true);
  }

  link(value: object): number {
    return this.ids.get(value) ?? this.ids.set(value, this.ids.size).size - 1;
  }

  /** Undefined if it cannot be stored. */
  bodyOf(value: object): Json {
    try {
      return this.encodeBody(value);
    } catch (error) {
      if (error instanceof Refusal) return undefined;
      throw error;
    }
  }

  protected override onBytes(view: NodeJS.TypedArray): void {
    this.views.push(view);
  }
}
