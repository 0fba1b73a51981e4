import { RaftError } from "../../../base/errors.ts";
import { construct } from "../../../machine/command-clock.ts";
import { importClass, type MachineSpec } from "../../../machine/load.ts";
import { type ObjectClass, readClass } from "../../../object/object-class.ts";
import { NO_WORK } from "../../../object/runner/instance-runner.ts";
import { type Lines, ROWS, SINGLETON } from "../../../object/store/protocol.ts";
import type { AnyObjectWorkload } from "../object-workload.ts";
import { CREATE, InspectedRunner } from "./inspected-runner.ts";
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
  const runner = plainRunner(loaded, argument, "");
  const [created] = runner.run({ ...NO_WORK, calls: [CREATE] }).effects.filter((effect) => effect[0] === ROWS);
  const initialBytes = Buffer.byteLength(created?.[2] ?? "");
  runner.close();
  return { workload, methods: [first, ...others], class: loaded, copies, argument, initialBytes };
}

/** A runner that has the object with these rows, and is only used to instantiate it. */
export function plainRunner(loaded: ObjectClass, argument: unknown, rows: Lines): InspectedRunner {
  const enter = <Result>(_place: number, code: () => Result): Result => construct(code);
  const runner = new InspectedRunner(loaded, { argument, now: () => 0, wallNow: () => 0, enter });
  runner.update({ changes: [], pages: [[SINGLETON, "", rows, null]] });
  return runner;
}
