import { isObject } from "../../../base/is-object.ts";
import { KeyValueMap } from "../../../cluster/kv/map/key-value.ts";
import { parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { factoryOf, importWithCode, isDurable, type MachineSpec } from "../../../machine/loading/load.ts";
import { BUILT_IN_VERSION } from "../../../machine/offers.ts";
import { codeOf, hashOfCode, sourceOfClass, withCode } from "../../../machine/release/code-hash.ts";
import type { Kinds } from "../../../machine/release/kind-rules.ts";
import { kindOfMapClass, kindOfModule } from "../../../machine/release/kinds.ts";
import type { AnyStateMachine, StateMachineClass } from "../../../machine/state-machine.ts";
import { withVirtualDate } from "../globals/readings.ts";

/** The option `machine` of a simulated cluster, validated. */
export interface MachineChoice extends MachineSpec {
  /** If a class was given, `module` is a placeholder. */
  readonly Class: StateMachineClass | undefined;
}

/** @throws RaftError `ERR_INVALID_OPTION` */
export function parseMachine(machine: unknown): MachineChoice {
  const spec = typeof machine === "function" ? { module: machine } : machine;
  const isClass = isObject(spec) && "module" in spec && typeof spec.module === "function";
  // This thread runs the class itself, which thus needs no module. Its options are checked beside a placeholder.
  const parsed = parseOptions({ machine: isClass ? { ...spec, module: "data:," } : spec });
  return { ...parsed.machine, Class: isClass ? (spec.module as StateMachineClass) : undefined };
}

/** Loads a machine into this thread. @returns its factory. @throws RaftError `ERR_MACHINE_MODULE` */
export async function loadChoice({ module, options, Class }: MachineChoice): Promise<() => AnyStateMachine> {
  if (module === undefined) return () => new KeyValueMap();
  const { Machine, code } =
    Class === undefined
      ? await importWithCode(module, options, [], withVirtualDate)
      : { Machine: Class, code: hashOfCode(sourceWithListed(Class), options) };
  const name = Class === undefined ? module : `the class ${Class.name || "without a name"}`;
  const create = await factoryOf(Machine, name, options, []);
  return () => withCode(create(), code);
}

/** The classes in `static classes` are code of the machine too. */
function sourceWithListed(Class: StateMachineClass & { readonly classes?: unknown }): string {
  const entries: unknown[] = isObject(Class.classes) ? Object.values(Class.classes) : [];
  const listed = entries.map((entry) => (isObject(entry) && "class" in entry ? entry.class : entry));
  return [Class, ...listed].map((one) => sourceOfClass(one as object)).join("");
}

/** See `Deployed.isSameCode`. */
export function isSameCode(one: AnyStateMachine, other: AnyStateMachine): boolean {
  return one.version === other.version && codeOf(one) === codeOf(other);
}

/** Like `loadedKinds`, for a thread that has loaded several machines. A subclass of a built-in map has that kind too. */
export function kindsOf({ module }: MachineSpec, machine: AnyStateMachine): Kinds {
  const kind = kindOfMapClass(machine.constructor) ?? kindOfModule(module);
  if (kind !== "own" || !(BUILT_IN_VERSION in machine)) return [kind];
  return [kind, isDurable(machine) ? "durable-map" : "map"];
}
