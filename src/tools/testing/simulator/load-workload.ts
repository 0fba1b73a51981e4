import { inspect } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { intendedName } from "../../../base/options/misspelling.ts";
import { durableKeyValueMap } from "../../../cluster/kv/map/durable-key-value.ts";
import { whileLoading } from "../../../machine/clock/command-clock.ts";
import type { MachineSpec } from "../../../machine/loading/load.ts";
import { findWorkload } from "./find-workload.ts";
import { type AnyObjectWorkload, isObjectWorkload } from "./object-workload.ts";
import { isWorkload, type Workload } from "./workload.ts";

/** A state machine, and where its workload is. */
export interface SimulatedSpec extends MachineSpec {
  /** The URL of the workload's module. Default: `module`. */
  readonly commands?: string | undefined;
}

const EXAMPLES = "export const simulation = { command: (random, count) => ... }, or { calls: { ... } } for an object";
const NAME_A_FILE =
  ". If the workload has a file of its own, name that with commands (--commands), or with fromCommands (--from-commands) for the previous release";

/**
 * Loads the workload of a machine. Returns undefined for a built-in key-value map without `commands`.
 * @throws RaftError `ERR_MACHINE_MODULE` if its module cannot be loaded, or exports none, or one with a misspelt or
 * malformed member.
 */
export async function loadWorkload(
  { module, commands }: SimulatedSpec,
  leftOut?: readonly string[],
): Promise<Workload | AnyObjectWorkload | undefined> {
  const href = commands ?? module;
  if (href === undefined || href === String(durableKeyValueMap)) return undefined;
  const isWanted = (value: unknown) => isWorkload(value) || isObjectWorkload(value);
  // Seeds repeat only if the top of the module sees the same time and random numbers in every thread.
  const { workload, simulation } = await findWorkload(href, isWanted, leftOut, whileLoading);
  if (workload === undefined) {
    const advice = commands === undefined ? NAME_A_FILE : "";
    const problem = `simulation: expected ${EXAMPLES}, got ${inspect(simulation)}`;
    throw new RaftError("ERR_MACHINE_MODULE", `${href}: ${problem}${advice}`);
  }
  const isOfObject = isObjectWorkload(workload);
  const problem =
    findProblem({ ...workload }, isOfObject ? ["check"] : ["query", "check"]) ??
    findInvariantProblem(workload, isOfObject);
  if (problem === undefined) return workload;
  const name = workload === simulation ? "simulation" : "workload";
  throw new RaftError("ERR_MACHINE_MODULE", `${href}: ${name}${problem}`);
}

/**
 * Describes a member that would be ignored, or would fail in the middle of a run. A workload may have members of its
 * own, so another name counts as misspelt only if its value would fit a member that is missing.
 * @param functions the optional members that are functions.
 */
function findProblem(members: Record<string, unknown>, functions: readonly string[]): string | undefined {
  const missing = (names: readonly string[]) => names.filter((name) => members[name] === undefined);
  for (const [name, value] of Object.entries(members)) {
    // The keys of `calls` and `queues` are the user's, and may be those of a model.
    if (value === undefined || name === "calls" || name === "queues") continue;
    if (name === "model") {
      const problem = findModelProblem(value);
      if (problem !== undefined) return `.model${problem}`;
    } else if (functions.includes(name)) {
      if (typeof value !== "function") return `.${name}: expected a function, got ${inspect(value)}`;
    } else {
      const isModel =
        isObject(value) &&
        ["init", "step"].every((key) => typeof Reflect.get(value, key) === "function") &&
        missing(["model"]).length > 0;
      const meant = isModel
        ? "model"
        : typeof value === "function" && intendedName(name, missing([...functions, "model"]));
      if (meant) return `.${name}: no such member: did you mean ${meant}?`;
    }
  }
  return undefined;
}

/** Describes a member that may be meant as the invariant, and would never be called. */
function findInvariantProblem(workload: object, isOfObject: boolean): string | undefined {
  const invariant: unknown = Reflect.get(workload, "invariant");
  if (!isOfObject && typeof invariant === "function" && invariant.length <= 1) return undefined;
  const isMisspelt = (key: string) => key !== "invariant" && intendedName(key, ["invariant"]);
  const name = invariant === undefined || invariant === null ? Object.keys(workload).find(isMisspelt) : "invariant";
  const advice = isOfObject
    ? "the workload of an object has check instead"
    : "an invariant is a function named invariant, whose only parameter is the machine";
  return name && `.${name} would never be called: ${advice}`;
}

function findModelProblem(model: unknown): string | undefined {
  if (!isObject(model)) return `: expected an object with init() and step(state, input, output), got ${inspect(model)}`;
  for (const name of ["init", "step", "partition"]) {
    const value: unknown = Reflect.get(model, name);
    if (typeof value === "function" || (name === "partition" && value === undefined)) continue;
    return `.${name}: expected a function, got ${inspect(value)}`;
  }
  const misspelt =
    "partition" in model ? undefined : Object.keys(model).find((name) => intendedName(name, ["partition"]));
  return misspelt && `.${misspelt}: no such member: did you mean partition?`;
}
