import type { PeerStore } from "../../storage/store.ts";
import type { WatermarkCell } from "../shared/watermark-cell.ts";

/**
 * Wraps a plain store object so that it keeps a watermark. Invariant: the watermark is never ahead of the disk, and
 * never behind what the peer has acknowledged, except for entries that are being truncated.
 */
export function watermarkedStore(store: PeerStore, cell: WatermarkCell): PeerStore {
  const { incarnation } = store.state;
  let { lastIndex } = store.state;
  let { currentTerm } = store.state.hardState;
  cell.set(incarnation, currentTerm, lastIndex);
  return {
    ...store,
    save(save, change) {
      const { hardState, resetTo, truncateFrom, batches } = save;
      const kept = truncateFrom === undefined ? (resetTo?.index ?? lastIndex) : truncateFrom - 1;
      if (kept < lastIndex) cell.set(incarnation, currentTerm, kept);
      store.save(save, change);
      currentTerm = hardState?.currentTerm ?? currentTerm;
      lastIndex = batches.at(-1)?.lastIndex ?? kept;
      cell.set(incarnation, currentTerm, lastIndex);
    },
  };
}
