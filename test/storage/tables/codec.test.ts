import { describe, expect, test } from "vitest";
import {
  type Batch,
  EntryKind,
  markExclusive,
  packEntries,
  sliceBatch,
  stampBatch,
  stampPosition,
} from "../../../src/raft/entry.ts";
import { isIntactInPlace, sealBatch, sealMachineRecord, unsealBatch } from "../../../src/storage/tables/codec.ts";

function sealed(): Batch {
  const packed = packEntries(EntryKind.command, [Uint8Array.of(1), Uint8Array.of(2)]);
  const batch = stampBatch(packed, { firstIndex: 5, term: 1, time: 0 });
  return { ...batch, bytes: sealBatch(batch) };
}

const stored = (batch: Batch) => unsealBatch(batch.firstIndex, sealBatch(batch));

describe("the checksum of a batch", () => {
  test("is recomputed for a batch of an app, whatever stands in its place", () => {
    const batch = sealed();
    batch.bytes.fill(7, 0, 4);
    expect(stored(batch)).toEqual(sealed());
  });

  test("stays that of the leader, and so shows what was damaged on the way", () => {
    const batch = markExclusive(sealed());
    stampPosition(batch, 0);
    batch.bytes.fill(7, -1);
    expect(() => stored(batch)).toThrow("fails its checksum");
  });

  test("is recomputed when a peer moves, cuts or stamps the batch", () => {
    const moved = sealed();
    stampPosition(moved, 100);
    const changed = [
      moved,
      sliceBatch(sealed(), 6, 6),
      stampBatch(sealed().bytes, { firstIndex: 9, term: 2, time: 0 }),
    ];
    for (const batch of changed) expect(stored(markExclusive(batch))).toEqual(batch);
  });
});

test("a record that is shorter than a checksum is damaged, whatever follows it in its page", () => {
  const page = Buffer.concat([Buffer.from("key"), sealMachineRecord("key", new Uint8Array())]);
  expect([4, 3, 0].map((recordBytes) => isIntactInPlace(page, 0, 3, recordBytes))).toEqual([true, false, false]);
});
