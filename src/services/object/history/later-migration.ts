import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import { quote } from "../common/limits.ts";
import { classIn, idIn } from "../common/object-names.ts";
import type { Precondition } from "../executor/call-queue.ts";
import { ask, type Reader } from "../executor/store-reads.ts";
import { conflictOf, type PatchChange } from "../methods/patch/changes.ts";
import { continuedAfter, type EntryBody, type HistoryPage, type HistoryQuery } from "../store/history/format.ts";

/*
 * An entry records the version that its object had before the call. If the call was an older release's, it has lowered that
 * version, and the next migration has restored it. The versions then agree, although `migrate` may have derived other fields
 * from the entry's values. Only the later entries tell. A migration that changes no field has no entry: it shows that nothing
 * is derived from the values that it has found.
 */

/**
 * The check that a newer release has not built on the entries that these changes take back; undefined if they need none. The
 * object must be migrated when it runs. It rejects with a RaftError `ERR_PATCH_CONFLICT`, or as `Session.query` does.
 */
export function laterMigrationCheck(
  object: string,
  changes: readonly PatchChange[],
  limits: QueryOptions,
): Precondition | undefined {
  const entries = new Map<number, { at: number; version: number; fields: string[] }>();
  for (const [at, { path, takesBack }] of changes.entries()) {
    const { position, version = 0 } = takesBack ?? {};
    if (position === undefined) continue;
    if (!entries.has(position)) entries.set(position, { at, version, fields: [] });
    entries.get(position)?.fields.push(path[0] as string);
  }
  if (entries.size === 0) return undefined;
  return async (session) => {
    for (const [after, { at, version, fields }] of entries) {
      const later = bodiesOf(session, { ask: "history", class: classIn(object), id: idIn(object), after }, limits);
      if (!(await isBuiltOn(later, version, new Set(fields)))) continue;
      const problem = `was changed by an older release, and has been migrated to version ${version} again since`;
      throw conflictOf(
        at,
        [fields[0] as string],
        `${classIn(object)} ${quote(idIn(object))}`,
        problem,
        "call a method",
      );
    }
  };
}

async function isBuiltOn(later: AsyncIterable<EntryBody>, version: number, fields: Set<string>): Promise<boolean> {
  // If the older release has replaced the entry's values, the migration has shown nothing about them.
  let isReplaced = false;
  for await (const [, , method, changes, found = version] of later) {
    const overlaps = changes.some(([field]) => fields.has(field));
    if (found < version && method === "migrate") return true;
    if (found < version) isReplaced ||= overlaps;
    else if (!isReplaced || overlaps) return isReplaced;
  }
  return false;
}

async function* bodiesOf(session: Reader, first: HistoryQuery, limits: QueryOptions) {
  for (let query = first; ;) {
    const { entries, next } = await ask<HistoryPage>(session, query, limits);
    for (const [, [, , , body]] of entries) yield JSON.parse(body) as EntryBody;
    if (next === undefined) return;
    query = continuedAfter(query, next);
  }
}
