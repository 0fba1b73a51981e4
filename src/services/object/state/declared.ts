import type { Declaration } from "./rows.ts";
import type { State } from "./state.ts";

/*
 * `Declaration.declared` has three kinds of entries:
 *
 *     total        the object's own version has declared this field
 *     coupon@2     version 2 has, which is another one
 *     note@method  a method has assigned this field, and its class did not declare it
 *
 * The last two serve compatible migrations; see runner/adoption.ts. Code that does not know them sees the name
 * of a deleted field that no class declares, and ignores it.
 */

/** Stands in place of a version for a field that a method has added. It is below every version. */
export const METHOD = -1;

/**
 * A version that drops `total` declares `total@dropped`. To code that does not know this, that is a deleted field.
 * The suffix alone marks an object whose drops are recorded: earlier builds dropped fields without a record.
 */
export const DROPPED = "@dropped";

/** A constructor of this version, or a {@link METHOD}, has given the object this field. */
export type Declarer = readonly [field: string, version: number];

const OF_OTHER_VERSION = /^(.*)@(\d+|method)$/s;

/** @param isField tells a field whose own name ends like an entry of another version. */
export function parseDeclared({ version, declared }: Declaration, isField: (name: string) => boolean): Declarer[] {
  return declared.map((entry) => {
    const match = isField(entry) ? null : OF_OTHER_VERSION.exec(entry);
    return match === null ? [entry, version] : [match[1] as string, match[2] === "method" ? METHOD : Number(match[2])];
  });
}

/** The entries for an object of this version, without repetitions. */
export function formatDeclared(declarers: readonly Declarer[], own: number): string[] {
  const entryOf = ([field, by]: Declarer) => (by === own ? field : `${field}@${by === METHOD ? "method" : by}`);
  return [...new Set(declarers.map(entryOf))];
}

/** The stored records, and one for each field that a method has added, and that this class or a lower version declares. */
export function declarersOf({ instance, version = 0, declared }: State, initial: object): Declarer[] {
  const isField = (name: string) => Object.hasOwn(instance, name) || Object.hasOwn(initial, name);
  const stored = parseDeclared({ version, declared }, isField);
  const added = [...Object.keys(initial), ...stored.map(([field]) => field)].filter(
    (field) => Object.hasOwn(instance, field) && versionsOf(field, stored).every((by) => by < version),
  );
  return [...stored, ...added.map((field): Declarer => [field, METHOD])];
}

/** The versions that have declared a field. */
export function versionsOf(field: string, declarers: readonly Declarer[]): number[] {
  return declarers.filter(([name, by]) => name === field && by !== METHOD).map(([, version]) => version);
}
