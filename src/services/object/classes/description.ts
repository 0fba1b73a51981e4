import { type Classes, NO_CLASSES } from "../../../encoding/values/classes.ts";
import type { ObjectClass } from "./class-definition.ts";

/** The metadata of a class that the app's thread needs. */
export interface Description
  extends Pick<
    ObjectClass,
    | "version"
    | "compatibleSince"
    | "reads"
    | "classes"
    | "listed"
    | "indexes"
    | "getterIndexes"
    | "history"
    | "fields"
    | "constructed"
    | "sample"
    | "records"
  > {
  readonly methods: readonly string[];
  /** Warnings about declarations that may be mistakes. */
  readonly mistakes: readonly string[];
}

/** The `static classes` of a class; none if this process does not have it. */
export function classesOf(descriptions: ReadonlyMap<string, Description>, className: string | undefined): Classes {
  return (className === undefined ? undefined : descriptions.get(className)?.classes) ?? NO_CLASSES;
}
