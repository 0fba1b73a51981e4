import { statSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { messageOf, unlessThrown } from "../../../base/thrown.ts";
import { importDefault, importDefaultClass } from "../../../machine/load.ts";
import { isWorkload, type Workload } from "../../../testing/simulator/workload.ts";
import { UsageError } from "../../usage.ts";
import type { Parser } from "../harness/options.ts";

/** The path or URL of an existing module; undefined without one. */
export const moduleFile: Parser<URL | undefined> = (flag, text) => {
  if (text === "") return undefined;
  const path = resolve(unlessThrown(() => fileURLToPath(text)) ?? text);
  if (!unlessThrown(() => statSync(path).isFile())) throw new UsageError(`--${flag}: there is no file "${text}"`);
  return pathToFileURL(path);
};

/** Any JSON value; undefined without one. */
export const json: Parser<unknown> = (flag, text) => {
  try {
    return text === "" ? undefined : JSON.parse(text);
  } catch {
    throw new UsageError(`--${flag}: expected JSON such as '{"size": 10}', got ${text}`);
  }
};

/**
 * Checks that the machine's module exports a class, and finds the workload. A module provides that as the simulator
 * expects it, as the export `simulation`, or else as its default export or as exported functions.
 * @param commands the workload's module. Default: the machine's.
 * @throws UsageError
 */
export async function loadWorkload(machine: URL, commands: URL | undefined): Promise<Workload> {
  await importDefaultClass(machine.href, []).catch((error: unknown) => {
    throw new UsageError(`--machine: ${messageOf(error)}`);
  });
  const { href } = commands ?? machine;
  // This also prepares the thread for a module in TypeScript.
  const main = await importDefault(href, []).catch((error: unknown) => {
    throw new UsageError(`--commands: ${messageOf(error).replace("the state machine's module", "the module")}`);
  });
  // The exports of a module that was compiled to CommonJS are in `default`.
  const exports: Exports & { readonly default?: Exports } = await import(/* @vite-ignore */ href);
  const workload = [exports.simulation, exports.default?.simulation, main, exports, exports.default].find(isWorkload);
  if (workload === undefined) {
    const example = "export function command(random, count) { ... }";
    throw new UsageError(
      commands === undefined
        ? `--commands is missing, and ${href} exports no "simulation" with a command(random, count): name a module with ${example}`
        : `--commands: ${href} makes no commands: expected ${example}`,
    );
  }
  if (workload.query !== undefined && typeof workload.query !== "function") {
    throw new UsageError(`${href}: query: expected a function, got ${messageOf(workload.query, 100)}`);
  }
  return workload;
}

interface Exports {
  readonly simulation?: unknown;
}
