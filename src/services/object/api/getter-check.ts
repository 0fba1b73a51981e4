import { RaftError } from "../../../base/errors/errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { Description } from "../classes/description.ts";
import { getterOn, mayMeetGetter } from "../classes/getter-paths.ts";
import { quote } from "../common/limits.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { storedFieldsOf } from "../executor/stored-fields.ts";
import type { AskIndex } from "../indexes/queries.ts";
import { valuesOf } from "../methods/query-paths.ts";
import { readerOf } from "../runner/instance-reader.ts";

/** How many objects are read for a path before it is accepted. */
const MAX_OBJECTS = 1_024;

/** By class, the paths that stored objects have shown to be right. */
const accepted = new WeakMap<Description, Set<string>>();

/**
 * Answers as `askIndex` does.
 * @throws RaftError `ERR_INVALID_OPTION` if a path of the query meets a getter of a listed class in a stored object.
 */
export function refusingGetters(
  host: FeatureHost,
  className: string,
  askIndex: AskIndex,
  options: QueryOptions,
): AskIndex {
  const description = host.descriptions.get(className) as Description;
  if (description.listed.size === 0) return askIndex;
  const known = accepted.getOrInsertComputed(description, () => new Set());
  async function check(path: string): Promise<void> {
    let count = 0;
    for await (const { version, fields } of storedFieldsOf(host.session, className, description, options)) {
      const problem = version === description.version ? getterOn(fields, path, description) : undefined;
      if (problem !== undefined)
        throw new RaftError("ERR_INVALID_OPTION", `${className}: a query finds nothing at ${quote(path)}: ${problem}`);
      const hasValue =
        version === description.version && readerOf(fields, description.classes).valueAt(path) !== undefined;
      if (hasValue || ++count === MAX_OBJECTS) return void known.add(path);
    }
  }
  return async (query) => {
    for (const path of valuesOf(query)) if (!known.has(path) && mayMeetGetter(path, description)) await check(path);
    return askIndex(query);
  };
}
