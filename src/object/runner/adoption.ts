import { invariant } from "../../base/errors.ts";
import { isObject } from "../../base/is-object.ts";
import { headlineOf } from "../../base/thrown.ts";
import type { Method, ObjectClass } from "../classes/class-definition.ts";
import { copyExactly } from "../state/exact-copy.ts";
import type { Declaration } from "../state/rows.ts";
import { SmallState } from "../state/small-state.ts";
import type { State } from "../state/state.ts";

// The rules for an object that another release of its class has stored.

const NEWER = "deploy that version or a later one, or restore a backup from before the migration";

/** Runs `migrate` on the instance. */
export type Migrate = (migrate: Method, args: readonly [from: number, old: object]) => void;

/**
 * Adapts a loaded or new instance to its class, in one transaction: adds the constructor's new fields, and migrates. A
 * compatible object of a higher version stays as it is.
 * @param initial has the properties that the constructor has produced. The instance gets copies: these may be needed
 * again after a conflict, or be a module's constants, and calls must not change them.
 * @returns whether `migrate` has run.
 * @throws Error if the class is incompatible with the stored state, or `migrate` throws.
 */
export function adopt(state: State, loaded: ObjectClass, initial: object, run: Migrate): boolean {
  const { version, classes } = loaded;
  const { instance, version: from = version, compatibleSince } = state;
  const names = Reflect.ownKeys(initial) as string[];
  if (from > version) checkCompatible(state, loaded, names);
  const isCurrent =
    from > version || (state.version === version && names.every((field) => state.declared.includes(field)));
  if (isCurrent) {
    // It is encoded once, since this code may encode its values differently from the code that stored them.
    if (state instanceof SmallState && state.isPlain) return false;
    state.transact(() => state.declare({ version: from, compatibleSince, declared: state.declared }), false);
    return false;
  }
  const fields: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(initial);
  const isOlder = from < version;
  const migrate: unknown = Reflect.get(instance, "migrate");
  if (isOlder && typeof migrate !== "function") {
    throw new Error(`the state has version ${from}, but this is version ${version}: write \`migrate(from, old)\``);
  }
  state.transact(() => {
    const old: object = isOlder ? { ...instance } : {};
    // A compatible migration may run repeatedly, so it keeps the fields that methods or higher versions have added.
    const droppable = from >= (loaded.compatibleSince ?? version) && isOlder ? state.declared : Object.keys(old);
    for (const field of droppable) if (!Object.hasOwn(fields, field)) Reflect.deleteProperty(instance, field);
    const declared = state.declared.filter((field) => !isOlder || Object.hasOwn(fields, field));
    const added = names.filter((field) => !declared.includes(field));
    const missing = added.filter((field) => !Object.hasOwn(instance, field));
    const originals = missing.map((field) => fields[field]?.value);
    const values = copyExactly(originals, classes, instance);
    for (const [at, field] of missing.entries()) {
      const value = values[at];
      Object.defineProperty(instance, field, isObject(value) ? { ...fields[field], value } : (fields[field] ?? {}));
    }
    state.declare({
      version,
      compatibleSince: state.version === version ? compatibleSince : loaded.compatibleSince,
      declared: [...declared, ...added],
    });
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

/** @throws Error unless this code may use an object of a higher version. It must never see a default in place of a field. */
function checkCompatible(state: State, { name, version }: ObjectClass, names: readonly string[]): void {
  const { compatibleSince = Number.POSITIVE_INFINITY, instance } = state;
  const problem = `the state was written by version ${state.version} of ${name}, and this is version ${version}`;
  if (compatibleSince > version) throw new Error(`${problem}: ${NEWER}`);
  const lacking = names.find((field) => !Object.hasOwn(instance, field));
  if (lacking === undefined) return;
  throw new Error(`${problem}. The object lacks the field ${lacking}, which this version declares: ${NEWER}`);
}

/**
 * What an adopted object must record once this code has changed it; undefined if it records that already. The fields of a
 * higher version may then be out of date, so it must migrate again. The same holds for the fields of each lower version that
 * this code does not promise to keep current. So a change never lowers `compatibleSince`.
 * @param initial see {@link adopt}. It is needed for an object of a higher version.
 */
export function declarationAfterChange(
  state: State,
  { version, compatibleSince: promised = version }: ObjectClass,
  initial: object | undefined,
): Declaration | undefined {
  const { compatibleSince: stored = version } = state;
  const isNewer = state.version !== version;
  if (!isNewer && stored >= promised) return undefined;
  invariant(!isNewer || initial !== undefined, () => `version ${version} has adopted one of version ${state.version}`);
  const since = Math.max(stored, promised);
  const declared = isNewer ? Object.keys(initial as object) : state.declared;
  return { version, compatibleSince: since < version ? since : undefined, declared };
}

/** Extends the work of a transaction: if it changes the object, it also replaces its declaration. */
export function declaring<Result>(state: State, declaration: Declaration, work: () => Result): () => Result {
  return () => {
    const before = state.describeChanges();
    const result = work();
    if (state.describeChanges() !== before) state.declare(declaration);
    return result;
  };
}
