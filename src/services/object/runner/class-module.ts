import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { Classes } from "../../../encoding/values/classes.ts";
import { importDefault, importDefaultClass } from "../../../machine/loading/load.ts";
import { type Catalog, readCatalog } from "../classes/catalog.ts";
import type { Description } from "../classes/description.ts";
import type { SentDescriptions } from "./thread-protocol.ts";

/** The classes that a module exports by default. @throws RaftError `ERR_MACHINE_MODULE` */
export async function importCatalog(href: string, isMany: boolean, leftOut: readonly string[]): Promise<Catalog> {
  return readCatalog(await (isMany ? importDefault : importDefaultClass)(href, leftOut), isMany);
}

/**
 * Completes the descriptions that the module's thread sent. Arguments and results may be instances of the classes in
 * `static classes`, so if there are any, the app's thread imports the module too.
 * @throws RaftError `ERR_MACHINE_MODULE`
 */
export async function describeModule(
  href: string,
  isMany: boolean,
  sent: SentDescriptions,
): Promise<ReadonlyMap<string, Description>> {
  let catalog: Catalog | undefined;
  try {
    if ([...sent.values()].some(({ hasClasses }) => hasClasses)) catalog = await importCatalog(href, isMany, []);
  } catch (cause) {
    const message = `the class lists \`classes\`, so the app's thread needs its module too: ${messageOf(cause)}`;
    throw new RaftError("ERR_MACHINE_MODULE", message, { cause });
  }
  return new Map(
    Array.from(sent, ([name, { hasClasses: _, ...description }]) => [
      name,
      { ...description, classes: catalog?.get(name)?.classes ?? new Classes(), sample: catalog?.get(name)?.sample },
    ]),
  );
}
