/** How the names of a class's fields, or of a record's keys, differ from those of the last release. */
export interface NameChanges {
  /** What has the names, as the error calls it. */
  readonly owner: string;
  /** Where the code declares them, such as "the class". */
  readonly home: string;
  readonly lost: readonly string[];
  readonly gained: readonly string[];
  readonly version: number;
}

/**
 * A name that changes without a migration begins anew with its initial value. So names must not be both lost and gained.
 * @param migration says how to copy the value of a lost name to a gained one.
 * @returns the refusal, with advice; undefined for a mere addition or removal.
 */
export function describeRename(
  { owner, home, lost, gained, version }: NameChanges,
  migration: (from: string, to: string) => string,
): string | undefined {
  const [[from], [to]] = [lost, gained];
  if (from === undefined || to === undefined) return undefined;
  const [gone, added] = [lost.join(", "), gained.join(", ")];
  return (
    `${owner} has lost ${gone} and gained ${added} under version ${version}. If that is a rename, the stored values ` +
    `would be left behind: ${migration(from, to)}. If it is not, keep ${gone} in ${home} for one release, and remove it in the next`
  );
}
