import type { Declaration } from "../state/rows.ts";
import type { ObjectClass } from "./class-definition.ts";

// Compares a class with the layouts in which its objects are stored.

/** Whether objects in this layout may have an older version than the class, or lack a field that it declares. */
export function isBehind(
  layout: Declaration,
  { version, constructed }: Pick<ObjectClass, "version" | "constructed">,
): boolean {
  return layout.version < version || constructed.declared.some((name) => !layout.declared.includes(name));
}

/** The warning for a query, and its subject. It is due again after each `migrateAll`. */
export function unmigratedWarning(className: string, completed: number): readonly [subject: string, message: string] {
  const problem = `objects of ${className} may be stored with an older version, or without a field that the class declares`;
  const advice = `once the previous release has stopped, call app.${className}.migrateAll()`;
  return [`unmigrated ${className} ${completed}`, `${problem}. A query sees only stored fields: ${advice}`];
}
