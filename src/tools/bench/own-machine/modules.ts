import { statSync } from "node:fs";
import { basename, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { messageOf, unlessThrown } from "../../../base/errors/thrown.ts";
import { importDefaultClass } from "../../../machine/loading/load.ts";
import { findWorkload } from "../../testing/simulator/find-workload.ts";
import { isWorkload, type Workload } from "../../testing/simulator/workload.ts";
import type { Parser } from "../../text/parsers.ts";
import { UsageError } from "../../text/usage-error.ts";
import { MAP_KINDS, MAPS, type MapKind } from "../harness/key-value.ts";
import { COUNT_OR_ZERO, option, type Values } from "../harness/options.ts";

/** The URL of an existing module, given as a path or a URL; undefined without one. */
export const moduleFile: Parser<string | undefined> = (text) => {
  if (text === "") return undefined;
  const path = resolve(unlessThrown(() => fileURLToPath(text)) ?? text);
  if (!unlessThrown(() => statSync(path).isFile())) throw new UsageError("expected the file of a module");
  return pathToFileURL(path).href;
};

/** Any JSON value; undefined without one. */
const json: Parser<unknown> = (text) => {
  try {
    return text === "" ? undefined : JSON.parse(text);
  } catch {
    throw new UsageError(`expected JSON such as '{"size": 10}'`);
  }
};

/** Whether `--machine` lists built-in maps, rather than naming a module. */
export function namesMaps(text: string): boolean {
  return text.split(",").every((name) => MAPS.some((map) => map === name.trim()));
}

const mapsOrModule: Parser<MapKind[] | string> = (text) => {
  const found = namesMaps(text) ? MAP_KINDS.parse(text) : unlessThrown(() => moduleFile(text));
  if (found !== undefined) return found;
  throw new UsageError(`expected some of ${MAPS.join(", ")}, or the file of a module`);
};

export const ANY_MACHINE = { ...MAP_KINDS, parse: mapsOrModule, help: "memory, durable, both, or your own module" };

/** The options that go with a module in `--machine`. */
export const MODULE_OPTIONS = {
  commands: option(
    moduleFile,
    'a module that exports command(random, count), and perhaps query(random); default: the machine\'s "simulation"',
  ),
  machineOptions: option(json, "the argument of your machine's constructor, as JSON"),
  fill: option(COUNT_OR_ZERO, "commands that fill your machine first; by default for 10 s at most", "10000", "1000"),
};

/** The user's state machine and its workload, as plain data. */
export interface OwnMachine extends Values<typeof MODULE_OPTIONS> {
  readonly module: string;
  readonly maxFillMs: number;
}

export function ownMachineOf(module: string, values: Values<typeof MODULE_OPTIONS>, specified: ReadonlySet<string>) {
  return { ...values, module, maxFillMs: specified.has("fill") ? Number.POSITIVE_INFINITY : 10_000 };
}

/** A machine's name in a table. */
export function nameOf(machine: MapKind | OwnMachine): string {
  return typeof machine === "string" ? machine : basename(fileURLToPath(machine.module));
}

/** Checks that the machine's module exports a class, and finds the workload. @throws UsageError */
export async function loadWorkload({ module, commands }: OwnMachine): Promise<Workload> {
  await importDefaultClass(module, []).catch((error: unknown) => {
    throw new UsageError(`--machine: ${messageOf(error)}`);
  });
  const href = commands ?? module;
  const { workload } = await findWorkload(href, isWorkload).catch((error: unknown) => {
    throw new UsageError(`--commands: ${messageOf(error)}`);
  });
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
