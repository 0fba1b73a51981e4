import { RaftError } from "../../../base/errors.ts";
import { construct } from "../../../machine/command-clock.ts";
import { importClass, type MachineSpec } from "../../../machine/load.ts";
import { type ObjectClass, readClass } from "../../../object/object-class.ts";
import { InstanceRunner } from "../../../object/runner/instance-runner.ts";
import type { AnyObjectWorkload } from "../object-workload.ts";
import { MAX_APPS } from "./plan.ts";

/** A class that is ready to be simulated. */
export interface SimulatedObject {
  readonly workload: AnyObjectWorkload;
  /** The methods that the workload calls. */
  readonly methods: readonly [string, ...string[]];
  /** The class as the workload and the checks know it. */
  readonly class: ObjectClass;
  /** The class for each app. Each comes from a separate copy of the module, since real apps share no module state. */
  readonly copies: readonly ObjectClass[];
  readonly argument: unknown;
  /** The size of the commit that creates the object. */
  readonly initialBytes: number;
}

/** @throws RaftError `ERR_MACHINE_MODULE` for a class that cannot be replicated, or a workload that calls no method. */
export async function loadSimulatedObject(
  { module = "", options: argument }: MachineSpec,
  workload: AnyObjectWorkload,
  leftOut: readonly string[],
): Promise<SimulatedObject> {
  const loaded = readClass(await importClass(module, leftOut));
  const [first, ...others] = Object.keys(workload.calls).filter((name) => loaded.methods.has(name));
  if (first === undefined) {
    throw new RaftError("ERR_MACHINE_MODULE", `${module}: simulation.calls names no method of ${loaded.name}`);
  }
  const copies: ObjectClass[] = [];
  for (let at = 0; at < MAX_APPS; at++) copies.push(readClass(await importClass(`${module}#app-${at}`, leftOut)));
  const runner = plainRunner(loaded, argument);
  runner.load([], false);
  const initialBytes = Buffer.byteLength(runner.adopt().rows);
  runner.close();
  return { workload, methods: [first, ...others], class: loaded, copies, argument, initialBytes };
}

/** A runner that only loads instances. @param onInstance receives each new instance, before its state is loaded. */
export function plainRunner(loaded: ObjectClass, argument: unknown, onInstance?: (instance: unknown) => void) {
  const enter = <Result>(_place: number, code: () => Result): Result => {
    const result = construct(code);
    onInstance?.(result);
    return result;
  };
  return new InstanceRunner({ class: loaded, argument, now: () => 0, enter });
}
