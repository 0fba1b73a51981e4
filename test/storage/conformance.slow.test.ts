import { describe, inject, it } from "vitest";
import { storeConformance } from "../../src/storage/index.ts";
import { lmdbStores, memoryStores } from "./fixtures/stores.ts";

const SLOW_DISK_MS = 120_000;

/** On disk, a run plays every fourth seed of the suite. Each turn of the soak draws which. */
function isDrawn(name: string): boolean {
  const seed = /, seed (\d+)$/.exec(name)?.[1];
  return seed === undefined || Number(seed) % 4 === inject("seed") % 4;
}

describe.each([
  ["the store in memory", memoryStores, () => true],
  ["the store on disk", lmdbStores("disk"), isDrawn],
  ["the store on disk that outlives only its process", lmdbStores("process"), isDrawn],
])("%s", (_name, factory, isPlayed) => {
  for (const { name, run } of storeConformance(factory)) if (isPlayed(name)) it(name, run, SLOW_DISK_MS);
});
