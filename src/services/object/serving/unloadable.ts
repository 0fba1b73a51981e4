import { RaftError } from "../../../base/errors/errors.ts";
import { hidingFieldOf } from "../../../encoding/classes/misfits.ts";
import type { Description } from "../classes/description.ts";
import { mistakeOfGetter } from "../classes/mistakes.ts";
import { quote } from "../common/limits.ts";
import type { StoredFields } from "../executor/stored-fields.ts";
import type { OpenedClasses } from "../store/opened-classes.ts";
import type { Layouts } from "../store/protocol.ts";

/*
 * Finds at the start an object that its first call would refuse. That reads all objects of the class, so it is done only
 * when the class demands something of them that the last one did not. Its own calls keep them so, and loading still tests
 * what another release writes later.
 */

/** What objects must satisfy: fields that instances have, fields that they must not have, and paths that meet no getter. */
export function demandsOf({ version, listed, fields, getterIndexes }: Description, opened: OpenedClasses): string[] {
  const earlier = new Set([...opened.known.flat(), ...(opened.traits?.demands ?? [])]);
  const membersOf = (names: Iterable<string>, prefix = "") =>
    Array.from(names, (name) => prefix + name)
      .filter((name) => earlier.has(name) || earlier.has(`no ${name}`))
      .map((name) => `no ${name}`);
  return [
    ...membersOf(fields.members.keys()),
    ...listed.values().flatMap(({ name, required, fields: { members } }) => [
      ...required.map((field) => `${name}.${field}`),
      ...membersOf(members.keys(), `${name}.`),
      // A field that was not required is not among the earlier demands.
      ...members.entries().flatMap(([member, kind]) => (kind === "getter" ? [`get ${name}.${member}`] : [])),
    ]),
    ...getterIndexes.map((index) => `index ${index.fields.join()}`),
    ...(version > 0 && !fields.members.has("migrate") ? ["same version"] : []),
  ].sort();
}

/** @throws RaftError `ERR_MACHINE_MODULE` for the first object that does not satisfy the class. */
export async function checkLoadable(
  name: string,
  description: Description,
  opened: OpenedClasses,
  { listed }: Layouts,
  stored: AsyncIterable<StoredFields>,
): Promise<void> {
  if (demandsOf(description, opened).every((demand) => opened.traits?.demands.includes(demand))) return;
  const { version, fields, constructed } = description;
  // A migration may mend an object, and one of a higher version must not keep a rollback from starting.
  const isJudged = (other: number) => other === version || (other < version && !fields.members.has("migrate"));
  if (!listed.some(([, layout]) => layout.version < 0 || isJudged(layout.version))) return;
  for await (const object of stored) {
    if (!isJudged(object.version)) continue;
    const problem =
      object.version < version
        ? `it has version ${object.version}, but this is version ${version}: write \`migrate(from, old)\``
        : (hidingFieldOf(object.fields, fields, constructed.names) ?? object.mismatch);
    const message =
      problem === undefined
        ? mistakeOfGetter(name, object.fields, description)
        : `${name} ${quote(object.id)} cannot be loaded: ${problem}`;
    if (message !== undefined) throw new RaftError("ERR_MACHINE_MODULE", message);
  }
}
