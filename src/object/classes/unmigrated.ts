import type { Declaration } from "../state/rows.ts";
import type { ObjectClass } from "./class-definition.ts";

// Compares a class with the layouts in which its objects are stored.

/** Whether a layout may be out of date. If it has the class's version, only running the constructor can tell. */
export function isDoubtful(layout: Declaration, { version, fields }: Pick<ObjectClass, "version" | "fields">): boolean {
  return layout.version < version || !fields.isComplete || lacksAny(layout, [...fields.names]);
}

/** @param names undefined if the constructor has failed. No object can then be known to have them. */
export function lacksAny({ declared }: Declaration, names: readonly string[] | undefined): boolean {
  return names === undefined || names.some((name) => !declared.includes(name));
}

/** The warning for a query, and its subject. It is due again after each `migrateAll`. */
export function unmigratedWarning(className: string, completed: number): readonly [subject: string, message: string] {
  const problem = `objects of ${className} may be stored with an older version, or without a field that the class declares`;
  const advice = `once the previous release has stopped, call app.${className}.migrateAll()`;
  return [`unmigrated ${className} ${completed}`, `${problem}. A query sees only stored fields: ${advice}`];
}
