import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { CLASS_NAME, MAX_NAME_BYTES, quote } from "../common/limits.ts";
import { SINGLETON } from "../common/object-names.ts";
import { type ObjectClass, readClass } from "./class-definition.ts";
import { checkDeclarations, doubtsOf } from "./declarations.ts";
import type { Description } from "./description.ts";

/**
 * The user's classes by the names under which their objects are stored. The class of `replicate` is named {@link
 * SINGLETON}.
 */
export type Catalog = ReadonlyMap<string, ObjectClass>;

/**
 * Validates what `replicate` or, with `isMany`, `open` was given.
 * @throws RaftError `ERR_MACHINE_MODULE`
 */
export function readCatalog(source: unknown, isMany: boolean): Catalog {
  if (!isMany) return new Map([entryOf(SINGLETON, source)]);
  const entries = isObject(source) && !Array.isArray(source) ? Object.entries(source) : [];
  if (entries.length === 0) throw refusal(`expected classes by name, such as { Show, Account }, got ${quote(source)}`);
  const names = new Map<unknown, string>();
  for (const [name, Class] of entries) {
    if (!CLASS_NAME.test(name) || Buffer.byteLength(name) > MAX_NAME_BYTES) {
      throw refusal(`expected an identifier of at most ${MAX_NAME_BYTES} bytes as a name, got ${quote(name)}`);
    }
    if (typeof Class !== "function") throw refusal(`${name}: expected a class, got ${quote(Class)}`);
    if (names.has(Class)) throw refusal(`${names.get(Class)} and ${name} are the same class; derive a class for each`);
    names.set(Class, name);
  }
  return new Map(entries.map(([name, Class]) => entryOf(name, Class)));
}

function entryOf(name: string, source: unknown): [string, ObjectClass] {
  const loaded = readClass(source, name !== SINGLETON);
  checkDeclarations(name, loaded);
  return [name, loaded];
}

/** @param name its name in the catalog. */
export function describeClass(name: string, loaded: ObjectClass): Description {
  const { version, compatibleSince, methods, reads, classes, indexes, history, fields, constructed } = loaded;
  const { listed, getterIndexes, sample, records } = loaded;
  const mistakes = doubtsOf(name, loaded);
  return {
    version,
    compatibleSince,
    methods: [...methods.keys()],
    reads,
    classes,
    listed,
    indexes,
    getterIndexes,
    history,
    fields,
    constructed,
    sample,
    records,
    mistakes,
  };
}

function refusal(problem: string): RaftError {
  return new RaftError("ERR_MACHINE_MODULE", `classes: ${problem}`);
}

export function describe(catalog: Catalog): ReadonlyMap<string, Description> {
  return new Map(Array.from(catalog, ([name, loaded]) => [name, describeClass(name, loaded)]));
}
