import { inspect } from "node:util";
import { RaftError } from "../../../../base/errors/errors.ts";
import { isObject } from "../../../../base/is-object.ts";
import { construct, whileLoading } from "../../../../machine/clock/command-clock.ts";
import { replaceClocks } from "../../../../machine/clock/replace-clocks.ts";
import { importDefault, type MachineSpec } from "../../../../machine/loading/load.ts";
import { type Catalog, readCatalog } from "../../../../services/object/classes/catalog.ts";
import { SINGLETON } from "../../../../services/object/common/object-names.ts";
import { NO_WORK } from "../../../../services/object/runner/instance-runner.ts";
import { hasThrown } from "../../../../services/object/runner/invoke.ts";
import type { Lines } from "../../../../services/object/state/lines.ts";
import { ROWS } from "../../../../services/object/store/protocol.ts";
import { Violation } from "../checks/violation.ts";
import type { AnyObjectWorkload } from "../object-workload.ts";
import { creationOf, InspectedRunner } from "./inspected-runner.ts";
import { MAX_APPS } from "./plan.ts";

/** A class, or classes by name, that are ready to be simulated. */
export interface SimulatedObject {
  readonly workload: AnyObjectWorkload;
  /** The names of the workload's calls. */
  readonly methods: readonly [string, ...string[]];
  /** The classes that the workload and the checks use. */
  readonly catalog: Catalog;
  /** The classes for each app. Each has a separate copy of the module, since real apps share no module state. */
  readonly copies: readonly Catalog[];
  readonly argument: unknown;
  /** The size of the commit that creates the object of `replicate`. */
  readonly initialBytes: number;
}

/** Whether a module exports classes by name, as for `open`. @throws RaftError `ERR_MACHINE_MODULE` */
export async function exportsClasses({ module }: MachineSpec, leftOut: readonly string[]): Promise<boolean> {
  return module !== undefined && areClasses(await importSimulated(module, leftOut));
}

/** The class and the method in the name of a call. */
export function splitCall(catalog: Catalog, name: string): readonly [className: string, method: string] {
  if (catalog.has(SINGLETON)) return [SINGLETON, name];
  const dot = name.indexOf(".");
  return [name.slice(0, Math.max(0, dot)), name.slice(dot + 1)];
}

/** @throws RaftError `ERR_MACHINE_MODULE` for a class that cannot be replicated, or a workload that calls no method. */
export async function loadSimulatedObject(
  { module = "", options: argument }: MachineSpec,
  workload: AnyObjectWorkload,
  leftOut: readonly string[],
): Promise<SimulatedObject> {
  const load = async (href: string) => {
    const exported = await importSimulated(href, leftOut);
    return readCatalog(exported, areClasses(exported));
  };
  const catalog = await load(module);
  const [first, ...others] = Object.keys(workload.calls).filter((name) => {
    const [className, method] = splitCall(catalog, name);
    return catalog.get(className)?.methods.has(method);
  });
  if (first === undefined) {
    const owner = catalog.get(SINGLETON)?.name ?? `${[...catalog.keys()].join(", ")}; write "Class.method"`;
    throw new RaftError("ERR_MACHINE_MODULE", `${module}: simulation.calls names no method of ${owner}`);
  }
  const copies: Catalog[] = [];
  for (let at = 0; at < MAX_APPS; at++) copies.push(await load(`${module}#app-${at}`));
  const initialBytes = catalog.has(SINGLETON) ? measure(catalog, argument) : 0;
  return { workload, methods: [first, ...others], catalog, copies, argument, initialBytes };
}

/** Loads an instance from these rows. @throws Violation if they cannot be loaded. */
export function instantiate({ catalog, argument }: SimulatedObject, name: string, rows: Lines): object {
  const runner = plainRunner(catalog, argument, name, rows);
  const [outcome] = runner.run({ ...NO_WORK, calls: [creationOf(name)] }).outcomes;
  if (hasThrown(outcome)) {
    throw new Violation("instance equals its rows", `the stored rows cannot be loaded: ${inspect(outcome.thrown)}`);
  }
  const instance = runner.instanceOf(name) as object;
  runner.close();
  return instance;
}

function importSimulated(href: string, leftOut: readonly string[]): Promise<unknown> {
  replaceClocks();
  return importDefault(href, leftOut, whileLoading);
}

function areClasses(exported: unknown): boolean {
  return isObject(exported) && Object.values(exported).some((value) => typeof value === "function");
}

function measure(catalog: Catalog, argument: unknown): number {
  const runner = plainRunner(catalog, argument, SINGLETON, "");
  const { outcomes, effects } = runner.run({ ...NO_WORK, calls: [creationOf(SINGLETON)] });
  runner.close();
  if (hasThrown(outcomes[0])) throw outcomes[0].thrown;
  return Buffer.byteLength(effects.find((effect) => effect[0] === ROWS)?.[2] ?? "");
}

/** A runner that has one object with these rows, and is only used to instantiate it. */
function plainRunner(catalog: Catalog, argument: unknown, name: string, rows: Lines): InspectedRunner {
  const enter = <Result>(_place: number, code: () => Result): Result => construct(code);
  const runner = new InspectedRunner(catalog, { argument, now: () => 0, wallNow: () => 0, enter });
  runner.update({ changes: [], pages: [[name, "", rows, null]] });
  return runner;
}
