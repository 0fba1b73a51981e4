import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { Description } from "../classes/description.ts";
import { callBuiltin } from "../executor/stubs.ts";
import { fieldsOf } from "../methods/plan-query.ts";
import type { Served } from "../serving/serve.ts";
import { METHOD, parseDeclared } from "../state/declared.ts";
import { parseWhole, type Whole } from "../state/whole.ts";

/** An object as a call would find it: migrated, and with the fields that its class declares or a method has added. */
export interface LoadedObject {
  readonly version: number;
  readonly fields: Record<string, unknown>;
}

/**
 * Reads one object, whatever the others of its class await. What loading changes is stored, so that a random initial value
 * stays, unless that would lock another release out.
 * @returns undefined if it does not exist.
 * @throws RaftError `ERR_MACHINE_MODULE` if the class cannot load it; as a call does.
 */
export async function readLoaded(
  served: Served,
  description: Description,
  object: string,
  options: QueryOptions,
): Promise<LoadedObject | undefined> {
  const { version, constructed, classes } = description;
  const read = (method: "fields" | "migrated") => callBuiltin<string | undefined>(served, method, object, options);
  const stored = await read("fields");
  if (stored === undefined) return undefined;
  const whole = parseWhole(stored);
  // Unless the fields are fixed, only the object's own constructor can tell whether it lacks one.
  const hasAll = constructed.isFixed && constructed.names.every((name) => Object.hasOwn(whole.fields, name));
  const text = whole.version === version && hasAll ? stored : await read("migrated");
  if (text === undefined) return undefined;
  const loaded = text === stored ? whole : parseWhole(text);
  return { version: loaded.version, fields: fieldsOf(text, ownFieldsOf(loaded, description), classes) };
}

/** Leaves out the fields that only other releases declare. This one does not keep them current, and only some objects have them. */
export function ownFieldsOf(whole: Whole, { version, constructed }: Description): string[] {
  const declarers = parseDeclared(whole, (name) => Object.hasOwn(whole.fields, name));
  const foreign = new Set<string>();
  // Unless the fields are fixed, one of this version may come from this constructor, although its source does not name it.
  for (const [field, by] of declarers) if (constructed.isFixed || by > version) foreign.add(field);
  for (const [field, by] of declarers) if (by === METHOD) foreign.delete(field);
  for (const field of [...constructed.names, ...constructed.conditional]) foreign.delete(field);
  return Object.keys(whole.fields).filter((field) => !foreign.has(field));
}
