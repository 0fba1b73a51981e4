import { eachAfter } from "../../base/each-after.ts";
import type { PeerStore } from "../../storage/store.ts";

/**
 * Wraps a store so that each write first calls `pass`, which blocks until this cluster is certain to own the directory;
 * see fence.ts.
 */
export function fencedStore(store: PeerStore, pass: () => void): PeerStore {
  const { machine } = store;
  return {
    state: store.state,
    machine: {
      // Reads need no fence, so they call the store directly.
      ...machine,
      // The store writes these records in many steps, so the fence is checked before each.
      replace: (records, applied) => machine.replace(eachAfter(pass, records), applied),
      beginReplacement() {
        pass();
        const replacement = machine.beginReplacement();
        return {
          add: (records) => replacement.add(eachAfter(pass, records)),
          finish(applied) {
            pass();
            replacement.finish(applied);
          },
          end: () => replacement.end(),
        };
      },
    },
    save(save, change) {
      pass();
      store.save(save, change);
    },
    sweep() {
      pass();
      return store.sweep();
    },
    read: (from, maxBytes) => store.read(from, maxBytes),
    readChunk: (index, chunk) => store.readChunk(index, chunk),
    readSnapshot: () => store.readSnapshot(),
    close() {
      pass();
      return store.close();
    },
  };
}
