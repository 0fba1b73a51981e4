import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import type { Description } from "../classes/description.ts";
import type { StoredFields } from "../executor/stored-fields.ts";
import type { Traits } from "../store/opened-classes.ts";

/*
 * Loading gives an object its new fields, but no new keys within them. Only a record that has kept all its keys counts as
 * extended, so that a computed key, as in `{ [weekday()]: 0 }`, may change.
 */

/** The `records` of its {@link Traits}. One that has only lost keys keeps them, so that a rollback is no addition. */
export function knownRecords({ records }: Description, earlier: Traits | undefined): Traits["records"] {
  const known = new Map(earlier?.records);
  return Array.from(records, ([path, keys]) => {
    const former = known.get(path) ?? [];
    return [path, new Set(former).isSupersetOf(keys) ? former : [...keys.keys()]];
  });
}

/** @throws RaftError `ERR_MACHINE_MODULE` if a record has gained a key, and an object of this version has only the former ones. */
export async function checkAddedKeys(
  name: string,
  { version, compatibleSince = version, records }: Description,
  earlier: Traits | undefined,
  stored: AsyncIterable<StoredFields>,
): Promise<void> {
  const added = (earlier?.records ?? []).flatMap(([path, former]) => {
    const keys = records.get(path);
    if (keys === undefined || !new Set(former).isSubsetOf(keys)) return [];
    return [...keys].flatMap(([key, statement]) => (former.includes(key) ? [] : [{ path, former, key, statement }]));
  });
  if (added.length === 0) return;
  for await (const { version: its, fields } of stored) {
    const isLacking = added.some(({ path, former, key }) => {
      const record = path.split(".").reduce<unknown>((value, step) => Reflect.get(Object(value), step), fields);
      return isObject(record) && former.every((one) => Object.hasOwn(record, one)) && !Object.hasOwn(record, key);
    });
    if (its !== version || !isLacking) continue;
    const paths = added.map(({ path, key }) => `${path}.${key}`).join(", ");
    const step = added.map(({ statement }) => statement).join(" ");
    throw new RaftError(
      "ERR_MACHINE_MODULE",
      `${name || "the class"} has gained ${paths} under version ${version}, but a stored record gets no new keys. Declare ` +
        `\`static version = ${version + 1}\` and \`static compatibleSince = ${compatibleSince}\`, and add this step: ` +
        `\`migrate(from) { if (from < ${version + 1}) { ${step} } }\``,
    );
  }
}
