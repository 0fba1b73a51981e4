import { isDeepStrictEqual } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { Description } from "../classes/description.ts";
import { classIn } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { type OpenedClasses, positionOf } from "../store/opened-classes.ts";

/**
 * For a class that is new to the store. Under a new name it would start without its objects. Only the sole owner of a directory
 * can tell: in a shared store, a class that it lacks may be that of another service.
 * @throws RaftError `ERR_MACHINE_MODULE` if a class that has objects is not opened, and was last opened with the same version,
 * fields and methods; the errors of `Session`.
 */
export async function checkRenamedClass(
  { session, descriptions, isAlone, isReadOnly }: FeatureHost,
  name: string,
  { version, constructed, methods }: Description,
  options: QueryOptions,
): Promise<void> {
  if (isReadOnly || !isAlone()) return;
  for await (const other of storedClasses(session, options)) {
    if (descriptions.has(other)) continue;
    const query = { ask: "opened", classes: [[other, version]] } as const;
    const [{ known, last, traits }] = await ask<[OpenedClasses]>(session, query, options);
    if (positionOf(constructed.names, known) !== last || !isDeepStrictEqual(traits?.methods, methods.toSorted()))
      continue;
    throw new RaftError(
      "ERR_MACHINE_MODULE",
      `${name} is new, and has the same fields and methods as ${other}, whose objects are stored but which open() lacks. If that ` +
        `is a rename, they would be left behind: keep the stored name, as in \`open({ ${other}: ${name} })\`. If it is not, ` +
        `pass both classes to open() once`,
    );
  }
}

/** The names of the classes that have objects. */
async function* storedClasses(session: FeatureHost["session"], options: QueryOptions): AsyncGenerator<string> {
  for (let after: string | undefined; ;) {
    const [object] = await ask<string[]>(session, { ask: "objects", prefix: "", after, limit: 1 }, options);
    if (object === undefined) return;
    yield classIn(object);
    // This character follows the slash that ends the class's name.
    after = `${classIn(object)}0`;
  }
}
