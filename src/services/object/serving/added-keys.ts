import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import type { Description } from "../classes/description.ts";
import type { InitialRecord } from "../classes/initial-records.ts";
import type { StoredFields } from "../executor/stored-fields.ts";
import type { Runner } from "../runner/runner.ts";
import type { OpenedClasses, Traits } from "../store/opened-classes.ts";
import type { Layouts } from "../store/protocol.ts";
import { addedKeysMessage, type LackingKey } from "./added-keys-advice.ts";
import { withMigrations } from "./trial-migration.ts";

/*
 * Loading gives an object its new fields, but no new keys within them. So a class is refused if an object, after any `migrate`,
 * lacks a key that is new: since the last class of this version or, at the version's first start, since that of the object's.
 * A key with which this version has been opened is never new, since that code may have accepted calls.
 */

/** A key that a record has gained since an earlier class. */
interface NewKey extends Omit<LackingKey, "hasLostKey" | "renamedFrom"> {
  /** The keys that the record had in that class. */
  readonly former: readonly string[];
  /** Whether the record has gained no other key. */
  readonly isOnly: boolean;
}

/** What the store has of a class. */
interface Stored {
  /** The record of this version. */
  readonly opened: OpenedClasses;
  /** Undefined for the class of `replicate`. */
  readonly layouts: Layouts | undefined;
  readonly objects: AsyncIterable<StoredFields>;
  traitsOf(version: number): Promise<Traits | undefined>;
}

/** The part of its {@link Traits} that concerns records. One that has only lost keys keeps them, so that a rollback is no addition. */
export function knownRecords(
  description: Description,
  earlier: Traits | undefined,
): Pick<Traits, "records" | "replacedKeys"> {
  const known = new Map(earlier?.records);
  const records = Array.from(description.records, ([path, { keys }]) => {
    const former = known.get(path) ?? [];
    return [path, new Set(former).isSupersetOf(keys) ? former : [...keys.keys()]] as const;
  });
  const lostKeys = newKeysOf(description, earlier).flatMap(({ path, lost }) => lost.map((key) => `${path}.${key}`));
  const replacedKeys = [...new Set([...(earlier?.replacedKeys ?? []), ...lostKeys])];
  return { records, ...(replacedKeys.length > 0 && { replacedKeys }) };
}

/**
 * Reads the objects only if a key may be new to one. It stores nothing.
 * @throws RaftError `ERR_MACHINE_MODULE` if an object would lack a new key; the errors of `Session` and `withMigrations`.
 */
export async function checkAddedKeys(
  name: string,
  description: Description,
  { opened, layouts, objects, traitsOf }: Stored,
  runner: Runner,
): Promise<void> {
  const { version, records } = description;
  const isOpened = opened.last !== -1;
  const accepted = acceptedKeys(opened.traits);
  const isAccepted = (path: string, key: string) => accepted.has(`${path}.${key}`);
  if (records.entries().every(([path, { keys }]) => keys.keys().every((key) => isAccepted(path, key)))) return;

  const byVersion = new Map<number, Promise<NewKey[]>>();
  const newKeysFor = (from: number) =>
    byVersion.getOrInsertComputed(from, async () => {
      if (from > version) return [];
      // An object may have skipped the previous version, whose records `migrate` then gives it.
      const versions = new Set([from, Math.max(from, version - 1)]);
      const earlier = isOpened ? [opened.traits] : await Promise.all(Array.from(versions, traitsOf));
      return earlier
        .flatMap((traits) => newKeysOf(description, traits))
        .filter(({ path, key }) => !isAccepted(path, key));
    });
  const versions = isOpened || version === 0 ? [version] : layouts?.listed.map(([, layout]) => layout.version);
  const areKnown = versions?.every((one) => one >= 0) === true;
  if (areKnown && (await Promise.all(versions.map(newKeysFor))).flat().length === 0) return;

  async function* affected() {
    for await (const object of objects) if ((await newKeysFor(object.version)).length > 0) yield object;
  }
  const lacking = new Map<string, LackingKey>();
  for await (const [stored, migrated] of withMigrations(affected(), description, runner)) {
    for (const newKey of await newKeysFor(stored.version)) {
      const found = lackingKeyOf(stored.fields, migrated, newKey);
      if (found !== undefined) lacking.set(`${found.path}.${found.key}`, found);
    }
  }
  if (lacking.size === 0) return;
  throw new RaftError("ERR_MACHINE_MODULE", addedKeysMessage(name, description, [...lacking.values()], isOpened));
}

/** The paths of the keys with which a version has been opened. */
function acceptedKeys(traits: Traits | undefined): Set<string> {
  const { records = [], replacedKeys = [] } = traits ?? {};
  return new Set([...records.flatMap(([path, keys]) => keys.map((key) => `${path}.${key}`)), ...replacedKeys]);
}

/** If a record has also lost a key, only literal keys count, so that a computed one, as in `{ [weekday()]: 0 }`, may change. */
function newKeysOf({ records }: Description, earlier: Traits | undefined): NewKey[] {
  return (earlier?.records ?? []).flatMap(([path, former]) => {
    const keys: InitialRecord["keys"] = records.get(path)?.keys ?? new Map();
    const lost = former.filter((key) => !keys.has(key));
    const gained = [...keys].filter(
      ([key, { isLiteral }]) => !former.includes(key) && (lost.length === 0 || isLiteral),
    );
    return gained.map(([key]) => ({ path, key, former, lost, isOnly: gained.length === 1 }));
  });
}

/** A record that has the former keys neither before nor after `migrate` has another shape on purpose. */
function lackingKeyOf(stored: object, migrated: object, newKey: NewKey): LackingKey | undefined {
  const { path, key, former, lost, isOnly } = newKey;
  const [before, after] = [stored, migrated].map((fields) =>
    path.split(".").reduce<unknown>((value, step) => Reflect.get(Object(value), step), fields),
  );
  const has = (record: unknown, one: string) => isObject(record) && Object.hasOwn(record, one);
  const isExpected = (one: string) => has(after, one) || has(before, one);
  if (!isObject(after) || has(after, key) || !former.every(isExpected)) return undefined;
  const left = lost.find((one) => has(after, one));
  return {
    path,
    key,
    lost,
    hasLostKey: left !== undefined,
    renamedFrom: isOnly && lost.length === 1 ? left : undefined,
  };
}
