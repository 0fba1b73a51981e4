import { eachAfter } from "../../base/each-after.ts";
import type { PeerStore } from "../../storage/store.ts";
import type { WatermarkCell } from "../shared/watermark-cell.ts";

/**
 * Wraps a store so that each write first calls `awaitFence`, which blocks until this cluster surely owns the directory, and
 * so that it keeps a watermark. Invariant: the watermark is never ahead of the disk, and never behind what the peer has
 * acknowledged, except for entries that are being truncated.
 */
export function guardedStore(store: PeerStore, awaitFence: () => void, cell: WatermarkCell): PeerStore {
  const { machine, state } = store;
  let [currentTerm, lastIndex] = [state.hardState.currentTerm, state.lastIndex];
  cell.set(state.incarnation, currentTerm, lastIndex);
  return {
    state,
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
      const { hardState, resetTo, truncateFrom, batches } = save;
      const kept = truncateFrom === undefined ? (resetTo?.index ?? lastIndex) : truncateFrom - 1;
      if (kept < lastIndex) cell.set(state.incarnation, currentTerm, kept);
      awaitFence();
      store.save(save, change);
      currentTerm = hardState?.currentTerm ?? currentTerm;
      lastIndex = batches.at(-1)?.lastIndex ?? kept;
      cell.set(state.incarnation, currentTerm, lastIndex);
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
