import { RaftError } from "../../../base/errors/errors.ts";
import type { ObjectClass } from "../classes/class-definition.ts";
import { stepsOf, wantsValue } from "../classes/index-key.ts";
import { mistakeOfFilter, mistakeOfPath, mistakeOfSelect } from "../classes/mistakes.ts";
import type { CountQuery, FindQuery, GroupQuery } from "../store/protocol.ts";

type IndexQuery = FindQuery | CountQuery | GroupQuery;

/** @throws RaftError `ERR_INVALID_OPTION` if the query names a path that no object of the class can have. */
export function checkPaths(
  query: IndexQuery,
  known: Pick<ObjectClass, "fields" | "indexes" | "constructed" | "sample" | "classes" | "listed">,
): void {
  const { fields, indexes, constructed } = known;
  // The sample object may have fields that the source does not show.
  const isSampled = (name: string) => !fields.names.has(name) && constructed.names.includes(name);
  const { class: className, filter = [] } = query;
  const mistake = [
    ...selectedBy(query)
      .filter((name) => !isSampled(name))
      .map((name) => mistakeOfSelect(className, fields, name)),
    ...valuesOf(query)
      .filter((path) => !isSampled(stepsOf(path)[0] as string))
      .map((path) => mistakeOfPath(className, known, path)),
    ...filter.map(([path, values]) => (wantsValue(values) ? mistakeOfFilter(className, indexes, path) : undefined)),
  ].find((found) => found !== undefined);
  if (mistake !== undefined) throw new RaftError("ERR_INVALID_OPTION", mistake);
}

function selectedBy(query: IndexQuery): readonly string[] {
  return ("select" in query && query.select) || [];
}

/** The paths whose values the store reads for a query. */
export function valuesOf(query: IndexQuery): string[] {
  const by = query.ask === "groups" ? query.by : [];
  const sum = "sum" in query && query.sum !== undefined ? [query.sum] : [];
  return [...(query.filter ?? []).map(([path]) => path), ...by, ...sum];
}
