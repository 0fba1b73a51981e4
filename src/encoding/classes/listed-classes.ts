import type { Classes } from "../values/classes.ts";
import type { ClassFields } from "./class-fields.ts";
import { readInitialized } from "./constructed-fields.ts";
import { readFields } from "./declared-fields.ts";
import { type FieldwiseEntry, parseClasses } from "./static-classes.ts";

/** A class in `static classes` whose instances are stored field by field. */
export interface ListedClass {
  readonly name: string;
  readonly fields: ClassFields;
  /** The fields that each instance gets from the constructor, and that the class never deletes. */
  readonly required: readonly string[];
}

/** What `static classes` lists. */
export interface Listing {
  readonly classes: Classes;
  /** By name, the classes without a codec. */
  readonly listed: ReadonlyMap<string, ListedClass>;
}

/** Like `parseClasses`. @returns also what the source says about the classes without a codec. */
export function readClasses(declared: unknown, refuse: (problem: string) => Error): Listing {
  const { classes, fieldwise } = parseClasses(declared, refuse);
  return { classes, listed: new Map(fieldwise.map((entry) => [entry.name, listedClassOf(entry)])) };
}

/** The class of an instance, if it is stored field by field. */
export function listedOf(instance: object, { classes, listed }: Listing): ListedClass | undefined {
  const name = classes.nameOf(Object.getPrototypeOf(instance));
  return name === undefined ? undefined : listed.get(name);
}

function listedClassOf({ name, Class, optional }: FieldwiseEntry): ListedClass {
  const fields = readFields(Class.prototype);
  const mayLack = (field: string) =>
    optional.includes(field) || fields.deleted.has(field) || fields.deleted.has(undefined);
  return { name, fields, required: readInitialized(Class).filter((field) => !mayLack(field)) };
}
