import { inspect } from "node:util";
import { construct } from "../../../../machine/clock/command-clock.ts";
import { importClass } from "../../../../machine/loading/load.ts";
import type { Code } from "../../../hosts/layout.ts";
import { hashCode } from "./code.ts";
import { detectDeferredWork } from "./synchronous.ts";

/** Which class replays the calls, and how; see `UpgradeOptions`. */
export interface ObjectSpec {
  /** The URL of the module whose default export is the class. */
  readonly class: string;
  /** The constructor's argument. */
  readonly argument: unknown;
  readonly ignoreCodeHash: boolean;
  readonly skipEntries: readonly number[];
  /**
   * On etcd: the code recorded under the prefix, since only a host with that code may join. The log has the hashes too.
   */
  readonly posesAs: Code | undefined;
}

/** An instance of the user's class. */
export type Instance = Record<string, (...args: unknown[]) => unknown>;

export interface Method {
  /** The name for errors. */
  readonly label: string;
  readonly call: (...args: unknown[]) => unknown;
}

/** The user's class, as a peer has loaded it. */
export interface ObjectClass {
  readonly name: string;
  /** Identifies the code: different files or a different argument give a different hash. */
  readonly code: string;
  readonly version: number;
  /** By name, the methods that an app can call. */
  readonly methods: ReadonlyMap<string, Method>;
  readonly make: () => Instance;
  readonly spec: ObjectSpec;
}

/** Methods that no app can call. */
const NOT_REMOTE = ["constructor", "migrate"];

/** @throws RaftError `ERR_MACHINE_MODULE` for a module that cannot be loaded. */
export async function loadObjectClass(spec: ObjectSpec, leftOut: readonly string[]): Promise<ObjectClass> {
  const loaded: unknown = await importClass(spec.class, leftOut);
  detectDeferredWork();
  const Class = loaded as (new (argument: unknown) => Instance) & { version?: number };
  const { name, version = 0 } = Class;
  const argument = inspect(spec.argument, { depth: null, maxArrayLength: null, maxStringLength: null });
  const code = `${hashCode(spec.class)} ${argument}`;
  const make = () => construct(() => new Class(spec.argument));
  return { name, code, version, methods: methodsOf(Class.prototype), make, spec };
}

/** Includes inherited methods. */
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
