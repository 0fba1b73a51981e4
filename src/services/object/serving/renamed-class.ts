import { RaftError } from "../../../base/errors/errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { Description } from "../classes/description.ts";
import { classIn } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { type OpenedClasses, positionOf } from "../store/opened-classes.ts";
import type { SurveyStep } from "../store/survey-protocol.ts";

/**
 * For a class that is new to the store. Under a new name it would start without its objects.
 * @throws RaftError `ERR_MACHINE_MODULE` if a class that has objects is not opened, has the same fields, and is not known to have
 * only other methods; the errors of `Session`.
 */
export async function checkRenamedClass(
  { session, descriptions }: FeatureHost,
  name: string,
  { version, constructed: { names }, methods }: Description,
  options: QueryOptions,
): Promise<void> {
  if (names.length === 0) return;
  for await (const other of storedClasses(session, options)) {
    if (descriptions.has(other)) continue;
    // After an import, only the objects show their fields. The first step of a survey is a sample of them.
    const { populations } = await ask<SurveyStep>(session, { ask: "survey", class: other }, options);
    const classes = [version, ...populations.map((one) => one.version)].map((one) => [other, one] as const);
    const records = await ask<OpenedClasses[]>(session, { ask: "opened", classes }, options);
    const shapes = [...records.map(({ known, last }) => known[last] ?? []), ...populations.map(({ fields }) => fields)];
    const former = records.flatMap(({ traits }) => traits?.methods ?? []);
    if (positionOf(names, shapes) === -1) continue;
    if (former.length > 0 && !former.some((method) => methods.includes(method))) continue;
    throw new RaftError(
      "ERR_MACHINE_MODULE",
      `${name} is new, and has the same fields as ${other}, whose objects are stored but which open() lacks. If that is a ` +
        `rename, they would be left behind: keep the stored name, as in \`open({ ${other}: ${name} })\`. If it is not, ` +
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
