import { eachAfter } from "../../base/each-after.ts";
import type { PeerStore } from "../../storage/store.ts";

/** Wraps a store so that each write first calls `awaitFence`, which blocks until this cluster surely owns the directory. */
export function fencedStore(store: PeerStore, awaitFence: () => void): PeerStore {
  const { machine } = store;
  return {
    state: store.state,
    machine: {
      // Reads need no fence, so they call the store directly.
      ...machine,
      // The store writes these records in many steps, so the fence is checked before each.
      replace: (records, applied) => machine.replace(eachAfter(awaitFence, records), applied),
      beginReplacement() {
        awaitFence();
        const replacement = machine.beginReplacement();
        return {
          add: (records) => replacement.add(eachAfter(awaitFence, records)),
          finish(applied) {
            awaitFence();
            replacement.finish(applied);
          },
          end: () => replacement.end(),
        };
      },
    },
    save(save, change) {
      awaitFence();
      store.save(save, change);
    },
    sweep() {
      awaitFence();
      return store.sweep();
    },
    read: (from, maxBytes) => store.read(from, maxBytes),
    readChunk: (index, chunk) => store.readChunk(index, chunk),
    readSnapshot: () => store.readSnapshot(),
    close() {
      awaitFence();
      return store.close();
    },
  };
}
