import { inspect } from "node:util";
import { construct } from "../../machine/command-clock.ts";
import { importClass } from "../../machine/load.ts";
import { RaftError } from "../../raft/errors.ts";
import { hashCode } from "./code.ts";
import { watchForLater } from "./synchronous.ts";

/** Which class the peers replicate. */
export interface ObjectSpec {
  /** The URL of the module whose default export is the class. */
  readonly class: string;
  /** What the constructor is given. */
  readonly argument: unknown;
}

/** An instance of the user's class. */
export type Instance = Record<string, (...given: unknown[]) => unknown>;

/** A method of the class. */
export interface Method {
  /** The name for errors. */
  readonly label: string;
  readonly call: (...given: unknown[]) => unknown;
}

/** The user's class, as a peer has loaded it. */
export interface ObjectClass {
  readonly name: string;
  /** Says which code it is: other files or another argument give another hash. */
  readonly code: string;
  readonly version: number;
  /** By name, the methods that an app can call. */
  readonly methods: ReadonlyMap<string, Method>;
  /** The names of those that change nothing. */
  readonly reads: readonly string[];
  readonly make: () => Instance;
}

/** Methods that no app can call. */
const NOT_REMOTE = ["constructor", "migrate"];
/** The declaration of a private field. Private methods do no harm. */
const PRIVATE_FIELD = /(?<=[{};\n]\s*(?:static\s+)?)#[\w$]+(?=\s*(?:[=;}\n]|$))/;

/** @throws RaftError `ERR_MACHINE_MODULE` for a module that cannot be loaded, or a class that cannot be replicated. */
export async function loadObjectClass(spec: ObjectSpec, leftOut: readonly string[]): Promise<ObjectClass> {
  const loaded = await importClass(spec.class, leftOut);
  const argument = inspect(spec.argument, { depth: null, maxArrayLength: null, maxStringLength: null });
  return readClass(loaded, spec, `${hashCode(spec.class)} ${argument}`);
}

/**
 * Finds out what there is to know of a class.
 * @param code see `ObjectClass`.
 * @throws RaftError `ERR_MACHINE_MODULE` for a class that cannot be replicated.
 */
export function readClass(loaded: unknown, { class: href, argument }: ObjectSpec, code: string): ObjectClass {
  watchForLater();
  const Class = loaded as (new (argument: unknown) => Instance) & { reads?: unknown; version?: unknown };
  const { name = "the class", reads = [], version = 0 } = Class;
  const refuse = (problem: string) =>
    new RaftError("ERR_MACHINE_MODULE", `${name} of ${href} cannot be replicated: ${problem}`);
  const methods = methodsOf(Class.prototype);
  if (methods.has("then")) throw refuse("a method named `then` would make a promise of the object");
  if (!Array.isArray(reads)) throw refuse(`reads: expected names of methods, got ${inspect(reads)}`);
  const unknown = reads.find((read) => !methods.has(read));
  if (unknown !== undefined) throw refuse(`reads: there is no method ${inspect(unknown)}`);
  if (!Number.isSafeInteger(version) || (version as number) < 0) {
    throw refuse(`version: expected a whole number, 0 or more, got ${inspect(version)}`);
  }
  const hidden = privateFieldOf(Class);
  if (hidden !== undefined) {
    throw refuse(`no snapshot can hold the private field ${hidden}; TypeScript's \`private\` is fine`);
  }
  const make = () => construct(() => new Class(argument));
  return {
    name,
    code,
    version: version as number,
    methods,
    reads,
    make,
  };
}

/** Those of base classes included. */
function methodsOf(prototype: object): Map<string, Method> {
  const methods = new Map<string, Method>();
  for (let owner = prototype; owner !== Object.prototype && owner !== null; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (typeof value !== "function" || methods.has(name) || NOT_REMOTE.includes(name)) continue;
      methods.set(name, { label: `${name}()`, call: value });
    }
  }
  return methods;
}

/** The first private field of a class or its base classes. Only their text tells of these. */
function privateFieldOf(Class: object): string | undefined {
  for (let owner = Class; typeof owner === "function"; owner = Object.getPrototypeOf(owner)) {
    const found = PRIVATE_FIELD.exec(Function.prototype.toString.call(owner));
    if (found !== null) return found[0];
  }
  return undefined;
}
