import type { PeerStore } from "../../storage/store.ts";

const REPORT_MS = 500;

/**
 * Wraps a plain store object so that it reports how fast its disk is, twice a second while it appends entries. The
 * measure is the fastest write, which depends least on the size of the batches and on the load of the processors.
 */
export function timedStore(store: PeerStore, now: () => number, report: (writeMs: number) => void): PeerStore {
  let fastestMs = Number.POSITIVE_INFINITY;
  let reportAt = 0;
  return {
    ...store,
    save(save, change) {
      const began = now();
      store.save(save, change);
      if (save.batches.length === 0) return;
      const ended = now();
      fastestMs = Math.min(fastestMs, ended - began);
      if (ended < reportAt) return;
      report(fastestMs);
      fastestMs = Number.POSITIVE_INFINITY;
      reportAt = ended + REPORT_MS;
    },
  };
}
