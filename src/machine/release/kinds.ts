import { isDeepStrictEqual } from "node:util";
import { ownModule } from "../../home.ts";

/**
 * What can be said reliably about a state machine from one start to the next. A user's module may be moved, renamed or
 * compiled, so all of those have the kind `own`. Stores and backups record these names.
 */
export type StateMachineKind = "map" | "durable-map" | "objects" | "etcd" | "own";

/** The key of a global, since a peer and its state machine may be bundled separately. */
const CREATED: unique symbol = Symbol.for("flotilla.createdMachines");

function createdInThread(): Set<StateMachineKind> {
  const global: typeof globalThis & { [CREATED]?: Set<StateMachineKind> } = globalThis;
  global[CREATED] ??= new Set();
  return global[CREATED];
}

/** Each built-in state machine calls this when it is constructed. */
export function noteBuiltIn(kind: Exclude<StateMachineKind, "own">): void {
  createdInThread().add(kind);
}

/** The key under which the class of a built-in map describes itself. */
const MAP_CLASS: unique symbol = Symbol.for("flotilla.mapClass");

interface MapClass {
  readonly kind: "map" | "durable-map";
  /** The properties of its prototype, as they were defined. */
  readonly members: PropertyDescriptorMap;
}

type AnyClass = { readonly name: unknown; readonly prototype?: object; readonly [MAP_CLASS]?: MapClass };

/** The class of each built-in map calls this when it is defined. */
export function noteMapClass(Class: AnyClass, kind: MapClass["kind"]): void {
  const value: MapClass = { kind, members: Object.getOwnPropertyDescriptors(Class.prototype) };
  Object.defineProperty(Class, MAP_CLASS, { value });
}

/** The kind of a built-in map's class. Undefined for any other, even a subclass, and if its methods have been changed. */
export function kindOfMapClass(Class: AnyClass): MapClass["kind"] | undefined {
  const noted = Object.hasOwn(Class, MAP_CLASS) ? Class[MAP_CLASS] : undefined;
  const isIntact = noted && isDeepStrictEqual(noted.members, Object.getOwnPropertyDescriptors(Class.prototype));
  return isIntact ? noted.kind : undefined;
}

/** The methods of the built-in map that a machine is or extends, without those of a subclass. Undefined for any other. */
export function builtInMapOf(machine: object): Record<"apply" | "query", (...input: unknown[]) => unknown> | undefined {
  const members = (Object.getPrototypeOf(machine)?.constructor as AnyClass | undefined)?.[MAP_CLASS]?.members;
  return members && { apply: members["apply"]?.value.bind(machine), query: members["query"]?.value.bind(machine) };
}

/** The {@link kindOfMapClass} of each module that this thread has loaded as a state machine. */
const exportedMaps = new Map<string, StateMachineKind | undefined>();

/** Remembers the default export of a module for {@link loadedKinds}. */
export function noteExport(module: string, Class: AnyClass): void {
  exportedMaps.set(module, kindOfMapClass(Class));
}

/** The built-in machines that were created while this thread loaded its module, which it does only once. */
let createdByModule: readonly StateMachineKind[] | undefined;

/** Forgets the machines that earlier instances have created. Call it after the module has loaded, before each instance. */
export function forgetInstanceKinds(): void {
  const created = createdInThread();
  createdByModule ??= [...created];
  created.clear();
  for (const kind of createdByModule) created.add(kind);
}

/**
 * The kinds of the only state machine that this thread has loaded. One that extends or wraps a built-in machine has that
 * kind too, so either can open the data of the other. A module that exports a built-in map again is that map.
 * @param module the URL of its module. Undefined for the key-value map.
 */
export function loadedKinds(module: string | undefined): StateMachineKind[] {
  const exported = module === undefined ? undefined : exportedMaps.get(module);
  if (exported !== undefined) return [exported];
  const builtIn = [...createdInThread()].sort();
  const isFlotillas = module === undefined || module.startsWith(new URL("./", ownModule("index")).href);
  return isFlotillas && builtIn.length > 0 ? builtIn : ["own", ...builtIn];
}

/** Whether a state machine of these kinds serves the commands of the key-value map. */
export function hasMap(kinds: readonly StateMachineKind[]): boolean {
  return kinds.includes("map") || kinds.includes("durable-map");
}

/** The kinds of the built-in machines that `create` constructs, in a thread that may have loaded several machines. */
export function kindsCreatedBy(create: () => unknown): StateMachineKind[] {
  const created = createdInThread();
  const earlier = [...created];
  created.clear();
  try {
    create();
    return [...created];
  } finally {
    for (const kind of earlier) created.add(kind);
  }
}

const BUILT_IN_MODULES = {
  "cluster/kv/map/durable-key-value": "durable-map",
  "services/object/store/object-store": "objects",
  "services/etcd/machine": "etcd",
} as const;

/** The first of the {@link loadedKinds} of a module, without loading it. So a map that is exported again is `own`. */
export function kindOfModule(module: string | undefined): StateMachineKind {
  if (module === undefined) return "map";
  return Object.entries(BUILT_IN_MODULES).find(([path]) => ownModule(path).href === module)?.[1] ?? "own";
}
