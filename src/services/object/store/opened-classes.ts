import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { openedClassesKey } from "./keys.ts";

// The fields with which each version of a class was opened; see serving/class-changes.ts. Layouts cannot tell that: a release that
// writes nothing has none, and `migrateAll` removes those to which a rollback returns.

/** A class as a process opens it. It has `traits` from format 18 on. */
export type OpenedClass = readonly [className: string, version: number, fields: readonly string[], traits?: Traits];

/** What else a later release is compared with. */
export interface Traits {
  /** The keys of the records in the initial values, by path. */
  readonly records: readonly (readonly [path: string, keys: readonly string[]])[];
  /** The paths of the keys that a later class of this version has replaced by others. Absent if there are none. */
  readonly replacedKeys?: readonly string[];
  /** What the stored objects were found to satisfy; see serving/unloadable.ts. */
  readonly demands: readonly string[];
  readonly methods: readonly string[];
}

/** The classes that were opened under one name and version. */
export interface OpenedClasses {
  /** The fields of each, in the order in which they were first opened. */
  readonly known: readonly (readonly string[])[];
  /** The position of the one that was opened last; -1 if there is none. */
  readonly last: number;
  /** Those of the last one that had any. */
  readonly traits?: Traits;
}

export function openedClassesIn(state: StateReader, className: string, version: number): OpenedClasses {
  const text = state.get(openedClassesKey(className, version)) as string | undefined;
  return text === undefined ? { known: [], last: -1 } : JSON.parse(text);
}

export function recordOpened(state: StateWriter, [className, version, fields, traits]: OpenedClass): void {
  const before = openedClassesIn(state, className, version);
  const opened = { ...before, ...withOpened(before, fields), ...(traits && { traits }) };
  state.put(openedClassesKey(className, version), JSON.stringify(opened));
}

/** Makes the class with these fields the last one. */
export function withOpened({ known }: OpenedClasses, fields: readonly string[]): OpenedClasses {
  const at = positionOf(fields, known);
  return at === -1 ? { known: [...known, fields], last: known.length } : { known, last: at };
}

/** The order of fields does not count. @returns -1 if no class has exactly these. */
export function positionOf(fields: readonly string[], known: OpenedClasses["known"]): number {
  return known.findIndex((other) => other.length === fields.length && fields.every((field) => other.includes(field)));
}
