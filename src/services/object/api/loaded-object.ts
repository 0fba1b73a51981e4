import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { Description } from "../classes/description.ts";
import { callBuiltin } from "../executor/stubs.ts";
import { fieldsOf } from "../methods/plan-query.ts";
import type { Served } from "../serving/serve.ts";
import { parseWhole } from "../state/whole.ts";

/** An object as a call would find it: migrated, and with the fields that its class declares. */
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
  { version, constructed, classes }: Description,
  object: string,
  options: QueryOptions,
): Promise<LoadedObject | undefined> {
  const read = (method: "fields" | "migrated") => callBuiltin<string | undefined>(served, method, object, options);
  const stored = await read("fields");
  if (stored === undefined) return undefined;
  const { version: storedVersion, fields } = parseWhole(stored);
  // Unless the fields are fixed, only the object's own constructor can tell whether it lacks one.
  const hasAll = constructed.isFixed && constructed.names.every((name) => Object.hasOwn(fields, name));
  if (storedVersion === version && hasAll) return { version, fields: fieldsOf(stored, undefined, classes) };
  const text = await read("migrated");
  return text === undefined
    ? undefined
    : { version: parseWhole(text).version, fields: fieldsOf(text, undefined, classes) };
}
