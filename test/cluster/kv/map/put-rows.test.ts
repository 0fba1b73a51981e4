import { expect, test } from "vitest";
import { emptyPut, readPut } from "../../../../src/cluster/kv/map/encoded-put.ts";
import { versionFor } from "../../../../src/cluster/kv/map/put-rows.ts";
import { Chunk } from "../../../../src/cluster/kv/map/row-arena.ts";
import { pack } from "../../../../src/machine/codec/codec.ts";
import { joinRows } from "../../../../src/machine/codec/rows.ts";
import { Source } from "../../../../src/machine/codec/source.ts";

// A map compares different keys only if their hashes are equal, which its own tests hardly ever meet.
test.each([1, 2, 3, 4, 5, 8, 31, 32, 254])("a row with a key of %i bytes has a version only for that key", (length) => {
  const key = "k".repeat(length);
  const chunk = new Chunk(Buffer.concat([...joinRows([pack([key, 300, 0])])]), 4);
  const versionOf = (other: string) => {
    const [source, put] = [new Source(), emptyPut()];
    source.switchTo(pack({ op: "put", key: other, value: 1 }));
    expect(readPut(source, 0, source.bytes.length, put)).toBe(true);
    return versionFor(put, source.view, chunk, 4);
  };
  expect(versionOf(key)).toBe(300);
  const changed = Array.from(key, (_, at) => `${key.slice(0, at)}j${key.slice(at + 1)}`);
  for (const other of [...changed, `${key}k`, key.slice(1) || "j", "k".repeat(255)]) expect(versionOf(other)).toBe(0);
});
