import { isDeepStrictEqual } from "node:util";
import type { Description } from "../classes/description.ts";
import { SINGLETON } from "../common/object-names.ts";
import { OPEN_MS } from "../executor/executor.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { storedFieldsOf } from "../executor/stored-fields.ts";
import type { Runner } from "../runner/runner.ts";
import { type OpenedClass, type OpenedClasses, positionOf, type Traits } from "../store/opened-classes.ts";
import { type Layouts, type LayoutsText, RECORD_OPENED, type RecordOpened } from "../store/protocol.ts";
import { checkAddedKeys, knownRecords } from "./added-keys.ts";
import { checkRenamedClass } from "./renamed-class.ts";
import { checkRenamedFields } from "./renames.ts";
import { checkLoadable, demandsOf } from "./unloadable.ts";

// Compares each class with those that were opened under its name and version, and refuses a change that cannot be right.

const OPTIONS = { timeoutMs: OPEN_MS };

/**
 * @param runner tries migrations.
 * @returns the classes that are not recorded as the last ones, for {@link recordClasses}.
 * @throws RaftError `ERR_MACHINE_MODULE` for such a change; the errors of `Session`.
 */
export async function checkClasses(host: FeatureHost, runner: Runner): Promise<OpenedClass[]> {
  const classes = Array.from(host.descriptions, ([name, { version }]) => [name, version] as const);
  const records = await ask<OpenedClasses[]>(host.session, { ask: "opened", classes }, OPTIONS);
  const changed: OpenedClass[] = [];
  for (const [at, [name, description]] of [...host.descriptions].entries()) {
    const { version, constructed, methods } = description;
    const opened = records[at] as OpenedClasses;
    const traits: Traits = {
      ...knownRecords(description, opened.traits),
      demands: demandsOf(description, opened),
      methods: methods.toSorted(),
    };
    if (positionOf(constructed.names, opened.known) === opened.last && isDeepStrictEqual(traits, opened.traits))
      continue;
    await checkClass(host, runner, name, description, opened);
    changed.push([name, version, constructed.names, traits]);
  }
  return changed;
}

/** Must follow everything that can refuse these classes. @throws the errors of `Session`. */
export async function recordClasses({ session, isReadOnly }: FeatureHost, classes: OpenedClass[]): Promise<void> {
  if (!isReadOnly && classes.length > 0)
    await session.propose([RECORD_OPENED, classes] satisfies RecordOpened, OPTIONS);
}

async function checkClass(
  host: FeatureHost,
  runner: Runner,
  name: string,
  description: Description,
  opened: OpenedClasses,
): Promise<void> {
  const stored = () => storedFieldsOf(host.session, name, description, OPTIONS);
  let layouts: Layouts | undefined;
  if (name !== SINGLETON) {
    const text = await ask<LayoutsText | null>(host.session, { ask: "layouts", class: name }, OPTIONS);
    // A class without objects has nothing to lose, unless they are stored under another name.
    if (text === null) return opened.last === -1 ? checkRenamedClass(host, name, description, OPTIONS) : undefined;
    layouts = JSON.parse(text);
  }
  checkRenamedFields(name, description, opened, layouts);
  const traitsOf = async (version: number) => {
    const [{ traits }] = await ask<[OpenedClasses]>(
      host.session,
      { ask: "opened", classes: [[name, version]] },
      OPTIONS,
    );
    return traits;
  };
  await checkAddedKeys(name, description, { opened, layouts, objects: stored(), traitsOf }, runner);
  // The start of `replicate` loads its object anyway. A read-only process may be there to look at the objects that do load.
  if (layouts !== undefined && !host.isReadOnly) await checkLoadable(name, description, opened, layouts, stored());
}
