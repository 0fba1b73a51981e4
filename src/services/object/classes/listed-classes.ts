import type { RaftError } from "../../../base/errors/errors.ts";
import type { ClassFields } from "../../../encoding/classes/class-fields.ts";
import { readFields } from "../../../encoding/classes/declared-fields.ts";
import { type FieldwiseEntry, parseClasses } from "../../../encoding/classes/static-classes.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { readInitialized } from "./constructed-fields.ts";

/** A class in `static classes` whose instances are stored field by field. */
export interface ListedClass {
  readonly name: string;
  readonly fields: ClassFields;
  /** The fields that each instance gets from the constructor, and that the class never deletes. */
  readonly required: readonly string[];
}

/** Like `parseClasses`. @returns also, by prototype, what the source says about the classes without a codec. */
export function readClasses(
  declared: unknown,
  refuse: (problem: string) => RaftError,
): { classes: Classes; listed: ReadonlyMap<object, ListedClass> } {
  const { classes, fieldwise } = parseClasses(declared, refuse);
  return { classes, listed: new Map(fieldwise.map((entry) => [entry.Class.prototype, listedClassOf(entry)])) };
}

function listedClassOf({ name, Class, optional }: FieldwiseEntry): ListedClass {
  const fields = readFields(Class.prototype);
  const mayLack = (field: string) =>
    optional.includes(field) || fields.deleted.has(field) || fields.deleted.has(undefined);
  return { name, fields, required: readInitialized(Class).filter((field) => !mayLack(field)) };
}
