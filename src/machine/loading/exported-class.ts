import { RaftError } from "../../base/errors/errors.ts";

/*
 * An app may pass a class as its state machine, but a thread can only import the module that the class names, and run the
 * default export. So the app describes its class, and each thread refuses a default export with another description.
 *
 * The two cannot be compared by their source, since a test runner may have compiled the app's class in another way.
 */

/** What tells a class from the other classes of its module, and from its base classes. */
export interface ClassDescription {
  /** Empty for an anonymous class. */
  readonly name: string;
  /** How many classes it extends, directly or not. */
  readonly depth: number;
}

/** What Node.js and compilers call an anonymous default export, such as `default`, `default_1` and `counter_default`. */
const ANONYMOUS = /(^|_)default(_|$)/;

export function describeClass(Class: object): ClassDescription {
  const base: unknown = Object.getPrototypeOf(Class);
  const isBase = typeof base === "function" && base !== Function.prototype;
  const name = "name" in Class && typeof Class.name === "string" && !ANONYMOUS.test(Class.name) ? Class.name : "";
  return { name, depth: isBase ? describeClass(base).depth + 1 : 0 };
}

/** @throws RaftError `ERR_MACHINE_MODULE` unless the default export of the module at `href` is the expected class. */
export function checkExport(expected: ClassDescription, Exported: object, href: string): void {
  const found = describeClass(Exported);
  if (found.name === expected.name && found.depth === expected.depth) return;
  throw new RaftError(
    "ERR_MACHINE_MODULE",
    `${inWords(expected)} is not the default export of its static module ${href}, which is ${inWords(found)}. The peers ` +
      "can run only that export. Make your class the default export of a file of its own, with static module = import.meta.url",
  );
}

function inWords({ name }: ClassDescription): string {
  return name === "" ? "an anonymous class" : `the class ${name}`;
}
