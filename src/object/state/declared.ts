import type { Declaration } from "./rows.ts";

/*
 * `Declaration.declared` has two kinds of entries:
 *
 *     total       the object's own version has declared this field
 *     coupon@2    version 2 has, which is another one
 *
 * The second kind exists only among compatible versions; see runner/adoption.ts. Code that does not know it sees the name
 * of a deleted field that no class declares, and ignores it.
 */

/** A constructor of this version has given the object this field. */
export type Declarer = readonly [field: string, version: number];

const OF_OTHER_VERSION = /^(.*)@(\d+)$/s;

/** @param isField tells a field whose own name ends like an entry of another version. */
export function parseDeclared({ version, declared }: Declaration, isField: (name: string) => boolean): Declarer[] {
  return declared.map((entry) => {
    const match = isField(entry) ? null : OF_OTHER_VERSION.exec(entry);
    return match === null ? [entry, version] : [match[1] as string, Number(match[2])];
  });
}

/** The entries for an object of this version, without repetitions. */
export function formatDeclared(declarers: readonly Declarer[], own: number): string[] {
  return [...new Set(declarers.map(([field, version]) => (version === own ? field : `${field}@${version}`)))];
}
