import { inspect } from "node:util";
import { RaftError } from "../../base/errors.ts";
import type { MachineSpec } from "../../machine/load.ts";
import { type AnyObjectWorkload, isObjectWorkload } from "./object-workload.ts";
import type { Workload } from "./workload.ts";

/**
 * Loads the workload that a machine's module exports as `simulation`. Returns undefined for the built-in key-value map.
 * @throws RaftError `ERR_MACHINE_MODULE` if the module exports none.
 */
export async function loadWorkload({ module: href }: MachineSpec): Promise<Workload | AnyObjectWorkload | undefined> {
  if (href === undefined) return undefined;
  const exports: { simulation?: unknown } = await import(/* @vite-ignore */ href);
  const workload = exports.simulation;
  if (isWorkload(workload) || isObjectWorkload(workload)) return workload;
  throw new RaftError(
    "ERR_MACHINE_MODULE",
    `${href}: simulation: expected an export such as { command: (random, count) => ... }, or { calls: { ... } } for an object, got ${inspect(workload)}`,
  );
}

function isWorkload(value: unknown): value is Workload {
  return typeof value === "object" && value !== null && "command" in value && typeof value.command === "function";
}
