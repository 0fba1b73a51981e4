import { inspect } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import { intendedName } from "../../../base/options/misspelling.ts";
import { durableKeyValueMap } from "../../../cluster/kv/map/durable-key-value.ts";
import type { MachineSpec } from "../../../machine/loading/load.ts";
import { type AnyObjectWorkload, isObjectWorkload } from "./object-workload.ts";
import { isWorkload, type Workload } from "./workload.ts";

/**
 * Loads the workload that a machine's module exports as `simulation`. Returns undefined for a built-in key-value map.
 * @throws RaftError `ERR_MACHINE_MODULE` if the module exports none, or one with a misspelt or malformed member.
 */
export async function loadWorkload({ module: href }: MachineSpec): Promise<Workload | AnyObjectWorkload | undefined> {
  if (href === undefined || href === String(durableKeyValueMap)) return undefined;
  const { simulation }: { simulation?: unknown } = await import(/* @vite-ignore */ href);
  const refuse = (problem: string) => new RaftError("ERR_MACHINE_MODULE", `${href}: simulation${problem}`);
  if (!isWorkload(simulation) && !isObjectWorkload(simulation)) {
    const examples = "{ command: (random, count) => ... }, or { calls: { ... } } for an object";
    throw refuse(`: expected an export such as ${examples}, got ${inspect(simulation)}`);
  }
  const isOfObject = isObjectWorkload(simulation);
  const problem =
    findProblem({ ...simulation }, isOfObject ? ["check"] : ["query", "check"]) ??
    findInvariantProblem(simulation, isOfObject);
  if (problem !== undefined) throw refuse(problem);
  return simulation;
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
