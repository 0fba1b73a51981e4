import { invariant } from "../../base/errors.ts";
import { isObject } from "../../base/is-object.ts";
import { headlineOf } from "../../base/thrown.ts";
import type { Method, ObjectClass } from "../classes/class-definition.ts";
import { AssignmentWatch } from "../state/assignments.ts";
import { type Declarer, formatDeclared, METHOD, parseDeclared } from "../state/declared.ts";
import { copyExactly } from "../state/exact-copy.ts";
import { areSameNames } from "../state/properties.ts";
import type { Declaration } from "../state/rows.ts";
import { SmallState } from "../state/small-state.ts";
import type { State } from "../state/state.ts";
import type { Classes } from "../values/classes.ts";

/*
 * The rules for an object that another release of its class has stored. Its fields must not depend on which compatible
 * releases have loaded it, so it records which versions have declared each field:
 *
 * - A field gets its initial value once. If it is recorded and missing, it was deleted.
 * - A compatible migration drops a field only if the class does not declare it, and only lower versions have.
 * - It never drops a field that a method has assigned while its class did not declare it, before or after another has.
 * - A lower version may lack a field that it declares only if it, or a version before it, has deleted that field.
 */

const NEWER =
  "deploy that version or a later one, or restore the state from before the migration, from a backup or the archive";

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
  if (from > version) checkCompatible(state, loaded, initial);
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
    const before = declarersOf(state, initial);
    const missing = names.filter((field) => !Object.hasOwn(instance, field) && versionsOf(field, before).length === 0);
    const { dropped, kept } = isOlder ? planMigration(state, loaded, initial) : { dropped: [], kept: before };
    for (const field of dropped) Reflect.deleteProperty(instance, field);
    const originals = missing.map((field) => fields[field]?.value);
    const values = copyExactly(originals, classes, instance);
    for (const [at, field] of missing.entries()) {
      const value = values[at];
      Object.defineProperty(instance, field, isObject(value) ? { ...fields[field], value } : (fields[field] ?? {}));
    }
    state.declare({
      version,
      compatibleSince: state.version === version ? compatibleSince : loaded.compatibleSince,
      declared: formatDeclared([...kept, ...names.map((field): Declarer => [field, version])], version),
    });
    try {
      if (isOlder) declaring(state, classes, names, undefined, () => run(migrate as Method, [from, old]));
    } catch (cause) {
      throw new Error(`migrate() from version ${from} failed, and nothing was changed: ${headlineOf(cause)}`, {
        cause,
      });
    }
  }, false);
  return isOlder;
}

/** The fields that a migration drops, and the records that remain. */
function planMigration(state: State, { version, compatibleSince }: ObjectClass, initial: object) {
  const { instance, version: from = version } = state;
  const before = declarersOf(state, initial);
  const isCompatible = compatibleSince !== undefined;
  const dropped = Object.keys(instance).filter((field) => {
    // It is -Infinity for a field that methods have added. A record below `from` is only that of a past deletion.
    const latest = Math.max(...versionsOf(field, before));
    const isAdded = latest < from || before.some(([name, by]) => name === field && by === METHOD);
    return !Object.hasOwn(initial, field) && latest < version && !(isCompatible && isAdded);
  });
  const isFirstOfDeleted = ([field, by]: Declarer) =>
    !Object.hasOwn(instance, field) && by === Math.min(...versionsOf(field, before));
  const isHistory = (declarer: Declarer) => declarer[1] === METHOD || isFirstOfDeleted(declarer);
  const kept = before.filter((declarer) => declarer[1] >= version || (isCompatible && isHistory(declarer)));
  return { dropped, kept };
}

/** The stored records, and one for each field that a method has added, and that this class or a lower version declares. */
function declarersOf({ instance, version = 0, declared }: State, initial: object): Declarer[] {
  const isField = (name: string) => Object.hasOwn(instance, name) || Object.hasOwn(initial, name);
  const stored = parseDeclared({ version, declared }, isField);
  const added = [...Object.keys(initial), ...stored.map(([field]) => field)].filter(
    (field) => Object.hasOwn(instance, field) && versionsOf(field, stored).every((by) => by < version),
  );
  return [...stored, ...added.map((field): Declarer => [field, METHOD])];
}

/** The versions that have declared a field. */
function versionsOf(field: string, declarers: readonly Declarer[]): number[] {
  return declarers.filter(([name, by]) => name === field && by !== METHOD).map(([, version]) => version);
}

/** @throws Error unless this code may use an object of a higher version. It must never see a default in place of a field. */
function checkCompatible(state: State, { name, version }: ObjectClass, initial: object): void {
  const { compatibleSince = Number.POSITIVE_INFINITY, instance } = state;
  const problem = `the state was written by version ${state.version} of ${name}, and this is version ${version}`;
  if (compatibleSince > version) throw new Error(`${problem}: ${NEWER}`);
  const declarers = declarersOf(state, initial);
  const lacking = Object.keys(initial).find(
    (field) => !Object.hasOwn(instance, field) && versionsOf(field, declarers).every((by) => by > version),
  );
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
  const declared = isNewer ? declaredAfterLowering(state, version, initial as object) : state.declared;
  return { version, compatibleSince: since < version ? since : undefined, declared };
}

/** The fields of this version, and the records of the fields that it does not know. */
function declaredAfterLowering(state: State, version: number, initial: object): string[] {
  const own = Object.keys(initial).map((field): Declarer => [field, version]);
  const others = declarersOf(state, initial).filter(([field, by]) => by < version || !Object.hasOwn(initial, field));
  return formatDeclared([...own, ...others], version);
}

/**
 * Within a transaction: runs a method or `migrate`, and updates the declaration with what it has done.
 * @param own the fields that the constructor of this code has produced.
 * @param afterChange see {@link declarationAfterChange}.
 */
export function declaring<Result>(
  state: State,
  classes: Classes,
  own: readonly string[],
  afterChange: Declaration | undefined,
  work: () => Result,
): Result {
  const watch = watchForeignFields(state, classes, own);
  const before = afterChange && state.describeChanges();
  const result = watch === undefined ? work() : watch.during(work);
  if (afterChange !== undefined && state.describeChanges() !== before) state.declare(afterChange);
  if (watch !== undefined && watch.assigned.size > 0) recordAssigned(state, [...watch.assigned]);
  return result;
}

/**
 * Watches the fields that only other releases declare, and that a migration would therefore drop. Had none of those releases
 * loaded the object, an assignment would add the field, and it would be kept.
 */
function watchForeignFields(state: State, classes: Classes, own: readonly string[]): AssignmentWatch | undefined {
  if (state.declared === own || areSameNames(state.declared, own)) return undefined;
  const { instance, version = 0 } = state;
  const declared = state.declared.filter((entry) => !own.includes(entry));
  const declarers = parseDeclared({ version, declared }, (name) => Object.hasOwn(instance, name));
  const fields = new Set(declarers.map(([field]) => field));
  for (const [field, by] of declarers) if (by === METHOD || own.includes(field)) fields.delete(field);
  return fields.size === 0 ? undefined : new AssignmentWatch(instance, [...fields], classes);
}

function recordAssigned(state: State, fields: readonly string[]): void {
  const { version = 0, compatibleSince, declared } = state;
  const added = fields.map((field): Declarer => [field, METHOD]);
  state.declare({ version, compatibleSince, declared: [...new Set([...declared, ...formatDeclared(added, version)])] });
}
