import { devNull } from "node:os";
import { expect, it, onTestFinished, vi } from "vitest";
import { WriteCounters } from "../../../src/cluster/kv/map/write-counters.ts";
import { ReadCache } from "../../../src/cluster/kv/read-cache.ts";
import { soakSeed } from "../../built/seed.ts";
import { chaos } from "../../soak/chaos.ts";

it.each([
  ["in memory", false],
  ["in the stores", true],
])(
  "with the map %s, stays linearizable under all kinds of faults, and all peers reach the same state",
  async (_, durable) => {
    const find = vi.spyOn(ReadCache.prototype, "find");
    onTestFinished(() => find.mockRestore());
    const figures = await chaos({ minutes: 8 / 60, seed: soakSeed(), dist: false, out: undefined, durable });
    for (const op of ["get", "append", "increment", "expire"]) expect(figures[`${op}, ok`], op).toBeGreaterThan(0);
    const hits = find.mock.results.filter(({ value }) => "answer" in value);
    expect(hits.length).toBeGreaterThan(10);
  },
  300_000,
);

it("fails if writes do not add to their counter", async () => {
  // The peers add in their own threads, which a spy does not reach. To the cache, this is the same fault.
  const planted = vi.spyOn(WriteCounters.prototype, "writesTo").mockReturnValue(0);
  onTestFinished(() => planted.mockRestore());
  const search = chaos({ minutes: 0, seed: soakSeed(), dist: false, out: devNull, durable: false });
  await expect(search).rejects.toThrow("round 1: illegal");
});
