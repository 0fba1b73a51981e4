import { crc32 as zlibCrc32 } from "node:zlib";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { crc32, keyedChecksum } from "../../src/base/bytes/crc32.ts";
import { keyBytes, transientKeyBytes } from "../../src/storage/lmdb/machine-keys.ts";

const keys = fc.oneof(fc.string({ maxLength: 300, size: "max" }), fc.string({ unit: "binary" }));

test("the checksum of an array or a text is that of zlib", async () => {
  const arrays = fc.uint8Array({ minLength: 1, maxLength: 200, size: "max" });
  await fc.assert(
    fc.property(fc.oneof(arrays, keys), fc.nat(2 ** 32 - 1), (data, initial) => {
      expect(crc32(data)).toBe(zlibCrc32(data));
      expect(crc32(data, initial)).toBe(zlibCrc32(data, initial));
    }),
    { numRuns: 1_000 },
  );
});

test("empty data leaves a running checksum as it is", () => {
  const empty = ["", new Uint8Array(), new Uint8Array(new ArrayBuffer(0)), new Uint8Array(8).subarray(8)];
  for (const data of empty) expect(crc32(data, 77)).toBe(77);
});

test("the checksum of a record is that of zlib", async () => {
  const values = fc.uint8Array({ minLength: 5, maxLength: 300, size: "max" });
  await fc.assert(
    fc.property(fc.nat(2 ** 32 - 1), keys, values, fc.nat(4), (initial, key, value, from) => {
      expect(keyedChecksum(initial, key, value, from)).toBe(zlibCrc32(value.subarray(from), zlibCrc32(key, initial)));
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("a transient key has the bytes of a lasting one", async () => {
  await fc.assert(fc.property(keys, (key) => keyBytes(key).equals(transientKeyBytes(key))));
});
