import { crc32 } from "node:zlib";
import fc from "fast-check";
import { expect, test } from "vitest";
import { keyBytes, transientKeyBytes } from "../../src/storage/lmdb/machine-keys.ts";
import { keyedChecksum } from "../../src/storage/tables/short-checksum.ts";

const keys = fc.oneof(fc.string({ maxLength: 300, size: "max" }), fc.string({ unit: "binary" }));

test("the checksum of a record is that of zlib", () => {
  const values = fc.uint8Array({ minLength: 5, maxLength: 300, size: "max" });
  fc.assert(
    fc.property(fc.nat(2 ** 32 - 1), keys, values, fc.nat(4), (initial, key, value, from) => {
      expect(keyedChecksum(initial, key, value, from)).toBe(crc32(value.subarray(from), crc32(key, initial)));
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("a transient key has the bytes of a lasting one", () => {
  fc.assert(fc.property(keys, (key) => keyBytes(key).equals(transientKeyBytes(key))));
});
