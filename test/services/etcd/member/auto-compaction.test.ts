import { expect, it, onTestFinished, vi } from "vitest";
import { AutoCompaction } from "../../../../src/services/etcd/member/auto-compaction.ts";

/** A store that was just compacted. `write` adds to it, and resolves with whether a check then compacts it. */
async function compacted(versions: number, quotaBytes = Number.POSITIVE_INFINITY) {
  const size = { revision: 1_000, versions, bytes: 100 * versions };
  const compactor = { size: vi.fn(async () => ({ ...size })), compact: vi.fn(async () => {}) };
  const compaction = new AutoCompaction(compactor, { ms: 10 }, quotaBytes);
  onTestFinished(() => compaction.close());
  await vi.waitUntil(() => compactor.compact.mock.calls.length === 1);
  return async (revisions: number, bytes: number) => {
    Object.assign(size, { revision: size.revision + revisions, bytes: size.bytes + bytes });
    const before = compactor.size.mock.calls.length;
    await vi.waitUntil(() => compactor.size.mock.calls.length > before + 30, { timeout: 30_000 });
    return compactor.compact.mock.calls.length > 1;
  };
}

it.each([
  [9_000, 1, 100, true],
  [100_000, 100, 10_000, false],
  [100_000, 10_000, 10_000, true],
  [100_000, 2, 2_000_000, true],
])(
  "a store of %i versions with %i new revisions of %i bytes is compacted: %s",
  async (versions, revisions, bytes, is) => {
    expect(await (await compacted(versions))(revisions, bytes)).toBe(is);
  },
);

it.each([
  [30_000_000, false],
  [15_000_000, true],
])("a store of 10 MB with a quota of %i bytes is compacted after one write: %s", async (quotaBytes, is) => {
  expect(await (await compacted(100_000, quotaBytes))(1, 100)).toBe(is);
});
