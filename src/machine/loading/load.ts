import { RaftError } from "../../base/errors/errors.ts";
import { describeThrown, isError, isInstance, messageOf } from "../../base/errors/thrown.ts";
import { constructMachine, whileLoading } from "../clock/command-clock.ts";
import { replaceClocks } from "../clock/replace-clocks.ts";
import { missingMethods, refuseIdleMembers } from "../contract/declarations.ts";
import { hashOfCode, sourceOfModule, withCode } from "../release/code-hash.ts";
import { noteExport } from "../release/kinds.ts";
import { withNames } from "../release/names.ts";
import { complete } from "../state-field/instances.ts";
import type { AnyStateMachine, DeclaredMachine, DurableStateMachine, StateMachineClass } from "../state-machine.ts";
import { type ClassDescription, checkExport } from "./exported-class.ts";
import type { KeptCode } from "./kept-modules.ts";
import { importsOf, notingImports } from "./module-graph.ts";
import { mayImportTypeScript, withLoader } from "./typescript.ts";

/** The state machine that the peers of a cluster run. */
export interface MachineSpec {
  /** The URL of the module whose default export is the class. Undefined stands for the built-in key-value map. */
  readonly module: string | undefined;
  /** The argument of the constructor. */
  readonly options?: unknown;
  /** Set if the app has passed a class, which the module must export by default. */
  readonly exported?: ClassDescription | undefined;
  /** Set if the module and its imports come from the cluster's directory. Its thread must call `serveModules` first. */
  readonly kept?: KeptCode | undefined;
  /** Set if the machine must have this `hashOfCode`, since it stands for an earlier release. */
  readonly requiredCode?: string | undefined;
}

/** A machine that this thread is about to load. */
export interface LoadingSpec extends MachineSpec {
  /** Called right before the module is imported, once its loader is registered. */
  readonly onImport?: (() => void) | undefined;
}

/**
 * The key of a static method of built-in machines that load other modules. It is called once per thread with the
 * options and the omitted flags, and its result is passed to the constructor instead of the options.
 */
export const LOAD = Symbol("load");

/**
 * The key of a state machine's property that holds a hash of the code that executes its commands. Without it, the
 * version decides whether two hosts run the same code.
 */
export const CODE = Symbol("code");

/**
 * Imports a state machine's module into this thread.
 * @param leftOut the app's flags whose preloads did not run in this thread.
 * @returns a function that creates an instance on each call, with its own copy of the options.
 * @throws RaftError `ERR_MACHINE_MODULE`, with the `cause` if there is one: the module is missing, throws, or
 * does not export a class by default. The returned function throws the same error if the constructor throws, the
 * class lacks a method, or its fields cannot be stored.
 */
export async function importFactory(
  href: string,
  { options, exported, kept, requiredCode, onImport }: LoadingSpec,
  leftOut: readonly string[],
): Promise<() => AnyStateMachine> {
  replaceClocks();
  const around: Around = (load) => {
    onImport?.();
    return whileLoading(load);
  };
  const { Machine, code } = kept
    ? { Machine: await importKeptClass(href), code: kept.code }
    : await importWithCode(href, options, leftOut, around);
  if (requiredCode !== undefined && code !== requiredCode) {
    throw failed(`${href} or one of its imports was edited, and its modules are not kept`);
  }
  if (exported !== undefined) checkExport(exported, Machine, href);
  noteExport(href, Machine);
  const create = await factoryOf(Machine, href, options, leftOut);
  return () => withNames(withCode(create(), code), Machine, href);
}

/** Like {@link importDefaultClass}. @returns the class, and its `hashOfCode` with these options. */
export async function importWithCode(
  href: string,
  options: unknown,
  leftOut: readonly string[],
  around: Around,
): Promise<{ readonly Machine: StateMachineClass; readonly code: string }> {
  const source = readModule(href);
  const Machine = await importDefaultClass(href, leftOut, (load) => notingImports(href, () => around(load)));
  return { Machine, code: hashOfCode(source, options, importsOf(href)) };
}

/** Kept modules are the output of their loaders, so they need none. */
async function importKeptClass(href: string): Promise<StateMachineClass> {
  const exports = await whileLoading(() => import(/* @vite-ignore */ href)).catch((cause: unknown) => {
    throw notLoaded(href, cause);
  });
  return defaultOf(exports) as StateMachineClass;
}

function readModule(href: string): string {
  try {
    return sourceOfModule(href);
  } catch (cause) {
    throw notLoaded(href, cause);
  }
}

/**
 * Like {@link importFactory}, for a class that is loaded already.
 * @param source names the class or its module in errors.
 */
export async function factoryOf(
  Machine: StateMachineClass & { [LOAD]?: (...args: unknown[]) => Promise<unknown> },
  source: string,
  options: unknown,
  leftOut: readonly string[],
): Promise<() => AnyStateMachine> {
  const loaded = await Machine[LOAD]?.(options, leftOut);
  return function create() {
    let machine: DeclaredMachine;
    try {
      machine = constructMachine(() => new Machine(Machine[LOAD] === undefined ? structuredClone(options) : loaded));
    } catch (cause) {
      throw failed(`the state machine of ${source} cannot be constructed: ${messageOf(cause)}`, cause);
    }
    const missing = missingMethods(machine);
    if (missing !== undefined) throw failed(`the state machine of ${source} ${missing}`);
    refuseIdleMembers(machine);
    try {
      return complete(machine, { Class: Machine, options, create });
    } catch (cause) {
      throw failed(`the state machine of ${source} cannot be stored: ${messageOf(cause)}`);
    }
  };
}

/**
 * Whether a state machine that failed to load might load in a new thread that has the app's preloads.
 * @param leftOut see {@link importFactory}.
 */
export function mayLoadOnRetry(error: unknown, leftOut: readonly string[]): boolean {
  return leftOut.length > 0 && isInstance(error, RaftError) && mayLackHooks(error.cause);
}

/**
 * Whether Node.js could not find or parse a module, or the code used something that is not defined here. Other errors
 * that a module throws do not justify a retry.
 */
function mayLackHooks(cause: unknown): boolean {
  if ([SyntaxError, TypeError, ReferenceError].some((Class) => isInstance(cause, Class))) return true;
  return isError(cause) && /^(ERR_|MODULE_NOT_FOUND$)/.test(String(describeThrown(cause).code));
}

/** Whether the machine keeps its state in the store. */
export function isDurable(machine: AnyStateMachine): machine is DurableStateMachine {
  return "durable" in machine && machine.durable === true;
}

/**
 * Imports the module into this thread. @returns the class that it exports by default.
 * @throws RaftError as `importFactory` does.
 */
export async function importClass(href: string, leftOut: readonly string[]): Promise<StateMachineClass> {
  replaceClocks();
  return importDefaultClass(href, leftOut, whileLoading);
}

/** Like {@link importClass}, but leaves the thread's clocks and random numbers as they are. */
export async function importDefaultClass(
  href: string,
  leftOut: readonly string[],
  around?: Around,
): Promise<StateMachineClass> {
  const found = await importDefault(href, leftOut, around);
  if (typeof found !== "function") throw failed(`${href} has no default export that is a class`);
  return found as StateMachineClass;
}

type Exports = { default?: unknown };
/** Wraps the evaluation of a module. */
export type Around = (load: () => Promise<Exports>) => Promise<Exports>;

/** The default export of a module. @throws RaftError `ERR_MACHINE_MODULE` if it cannot be loaded. */
export async function importDefault(href: string, leftOut: readonly string[], around?: Around): Promise<unknown> {
  return defaultOf(await importExports(href, leftOut, around));
}

/** All exports of a module. @param subject names it in errors. @throws RaftError as {@link importDefault} does. */
export function importExports(
  href: string,
  leftOut: readonly string[],
  around: Around = (load) => load(),
  subject?: string,
): Promise<Exports> {
  const load = () => around(() => import(/* @vite-ignore */ href));
  return withLoader(href, leftOut, load).catch((cause: unknown) => {
    throw notLoaded(href, cause, mayImportTypeScript(href, leftOut, cause) ? USE_TSX : "", subject);
  });
}

/** The default export of a module that was compiled to CommonJS is an object that wraps the real one. */
export function defaultOf(exports: Exports): unknown {
  const outer = exports.default;
  return typeof outer === "object" && outer !== null && "default" in outer ? outer.default : outer;
}

const USE_TSX =
  "; if it imports TypeScript, end its own name with .ts too, or install tsx and start Node.js with --import tsx";

function notLoaded(href: string, cause: unknown, advice = "", subject = "the state machine's module"): RaftError {
  return failed(`${subject} cannot be loaded: ${href}: ${messageOf(cause)}${advice}`, cause);
}

function failed(message: string, cause?: unknown): RaftError {
  return new RaftError("ERR_MACHINE_MODULE", message, cause === undefined ? {} : { cause });
}
