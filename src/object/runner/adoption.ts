import { headlineOf } from "../../base/thrown.ts";
import type { Method, ObjectClass } from "../classes/class-definition.ts";
import { copyExactly } from "../state/exact-copy.ts";
import { SmallState } from "../state/small-state.ts";
import type { State } from "../state/state.ts";
import { isObject } from "../values/format.ts";

const NEWER = "deploy that version or a later one, or restore a backup from before the migration";

/** Runs `migrate` on the instance. */
export type Migrate = (migrate: Method, args: readonly [from: number, old: object]) => void;

/**
 * Adapts a loaded or new instance to its class, in one transaction: adds the constructor's new fields, and migrates.
 * @param initial has the properties that the constructor has produced. The instance gets copies: these may be needed
 * again after a conflict, or be a module's constants, and calls must not change them.
 * @returns whether `migrate` has run.
 * @throws Error if the class is incompatible with the stored state, or `migrate` throws.
 */
export function adopt(state: State, { name, version, classes }: ObjectClass, initial: object, run: Migrate): boolean {
  const { instance, version: from = version } = state;
  const names = Reflect.ownKeys(initial) as string[];
  const isCurrent = state.version === version && names.every((field) => state.declared.includes(field));
  // Any other object is encoded once, since this code may encode its values differently from the code that stored them.
  if (isCurrent && state instanceof SmallState && state.isPlain) return false;
  const fields: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(initial);
  const isOlder = from < version;
  const migrate: unknown = Reflect.get(instance, "migrate");
  if (from > version) {
    throw new Error(`the state was written by version ${from} of ${name}, and this is version ${version}: ${NEWER}`);
  }
  if (isOlder && typeof migrate !== "function") {
    throw new Error(`the state has version ${from}, but this is version ${version}: write \`migrate(from, old)\``);
  }
  state.transact(() => {
    const old: object = isOlder ? { ...instance } : {};
    for (const field of Object.keys(old)) if (!Object.hasOwn(fields, field)) Reflect.deleteProperty(instance, field);
    const declared = state.declared.filter((field) => !isOlder || Object.hasOwn(fields, field));
    const added = names.filter((field) => !declared.includes(field));
    const missing = added.filter((field) => !Object.hasOwn(instance, field));
    const originals = missing.map((field) => fields[field]?.value);
    const values = copyExactly(originals, classes, instance);
    for (const [at, field] of missing.entries()) {
      const value = values[at];
      Object.defineProperty(instance, field, isObject(value) ? { ...fields[field], value } : (fields[field] ?? {}));
    }
    state.declare(version, [...declared, ...added]);
    try {
      if (isOlder) run(migrate as Method, [from, old]);
    } catch (cause) {
      throw new Error(`migrate() from version ${from} failed, and nothing was changed: ${headlineOf(cause)}`, {
        cause,
      });
    }
  }, false);
  return isOlder;
}
