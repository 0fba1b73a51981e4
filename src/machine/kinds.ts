import { ownModule } from "../home.ts";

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
 * kind too, so either can open the data of the other.
 * @param module the URL of its module. Undefined for the key-value map.
 */
export function loadedKinds(module: string | undefined): StateMachineKind[] {
  const builtIn = [...createdInThread()].sort();
  const isFlotillas = module === undefined || module.startsWith(new URL("./", ownModule("index")).href);
  return isFlotillas && builtIn.length > 0 ? builtIn : ["own", ...builtIn];
}

const BUILT_IN_MODULES = {
  "cluster/kv/map/durable-key-value": "durable-map",
  "services/object/store/object-store": "objects",
  "services/etcd/machine": "etcd",
} as const;

/** The first of the {@link loadedKinds} of a module, without loading it. */
export function kindOfModule(module: string | undefined): StateMachineKind {
  if (module === undefined) return "map";
  return Object.entries(BUILT_IN_MODULES).find(([path]) => ownModule(path).href === module)?.[1] ?? "own";
}
