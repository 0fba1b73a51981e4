import { MemoryDisk, MemoryStore } from "../../../storage/memory.ts";
import type { GradualTable } from "../../../storage/store.ts";

const STORE = {
  identity: { cluster: "solo", peer: "p1", store: "p1" },
  configuration: { voters: ["p1"] },
  born: false,
};

/** A table for the state of a durable machine that runs outside a cluster. */
export function emptyTable(): GradualTable {
  return MemoryStore.open({ ...STORE, disk: new MemoryDisk() }).machine;
}
