import { RaftError } from "../../../base/errors/errors.ts";
import type { Description } from "../classes/description.ts";
import { recordsIn } from "../classes/initial-records.ts";
import type { StoredFields } from "../executor/stored-fields.ts";
import type { Traits } from "../store/opened-classes.ts";

/*
 * Loading gives an object its new fields, but no new keys within them. A stored record may also lack a key because a method
 * has replaced the record or deleted the key. So a class is refused only for a key that no earlier class of its version had.
 */

/** The `records` of its {@link Traits}. They keep the earlier keys, so that a rollback is no addition. */
export function knownRecords({ records }: Description, earlier: Traits | undefined): Traits["records"] {
  const known = new Map(earlier?.records);
  for (const { path, keys } of records) known.set(path, [...new Set([...(known.get(path) ?? []), ...keys])]);
  return [...known];
}

/** @throws RaftError `ERR_MACHINE_MODULE` if a record has gained a key, and an object of this version lacks it. */
export async function checkAddedKeys(
  name: string,
  { version, compatibleSince = version, records }: Description,
  earlier: Traits | undefined,
  stored: AsyncIterable<StoredFields>,
): Promise<void> {
  const known = new Map(earlier?.records);
  const added = records.flatMap(({ path, keys, statements }) =>
    keys.flatMap((key, at) =>
      known.get(path)?.includes(key) === false ? [{ path, key, statement: statements[at] }] : [],
    ),
  );
  if (added.length === 0) return;
  for await (const object of stored) {
    if (object.version !== version) continue;
    const found = recordsIn([object.fields]);
    if (!added.some(({ path, key }) => found.some((record) => record.path === path && !record.keys.includes(key))))
      continue;
    const paths = added.map(({ path, key }) => `${path}.${key}`).join(", ");
    const step = added.map(({ statement }) => `${statement};`).join(" ");
    throw new RaftError(
      "ERR_MACHINE_MODULE",
      `${name || "the class"} has gained ${paths} under version ${version}, but a stored record gets no new keys. Declare ` +
        `\`static version = ${version + 1}\` and \`static compatibleSince = ${compatibleSince}\`, and add this step: ` +
        `\`migrate(from) { if (from < ${version + 1}) { ${step} } }\``,
    );
  }
}
