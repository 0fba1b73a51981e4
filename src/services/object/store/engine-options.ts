import type { MachineOptions } from "../../../cluster/options/supervisor-options.ts";
import { ownModule } from "../../../home.ts";
import type { ObjectStoreOptions } from "./object-store.ts";

/** The default of `stuckMs`. A shorter one is meant for methods, and replicas run none. */
const MIN_STUCK_MS = 10_000;

/** The options of an engine that runs the object store. The limits on calls are the executor's, so they are left out. */
export function withObjectStore<Options extends { maxCommandBytes?: unknown; maxPendingBytes?: unknown }>(
  { maxCommandBytes: _command, maxPendingBytes: _pending, ...options }: Options,
  stuckMs: number,
  storeOptions: ObjectStoreOptions,
) {
  return { ...options, machine: storeMachine(storeOptions), stuckMs: stuckMs && Math.max(stuckMs, MIN_STUCK_MS) };
}

/** The object store as the option `machine`. @param imports whether it converts snapshots of format 1. */
export function storeMachine(options: ObjectStoreOptions, imports = false): MachineOptions {
  return {
    module: ownModule(
      imports ? "services/object/upgrade/legacy/importing-store" : "services/object/store/object-store",
    ),
    options,
  };
}
