import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compareBytes, equalBytes } from "../../src/base/bytes/bytes.ts";

test("arrays compare like buffers, whatever the length of their common prefix", async () => {
  const prefixes = fc.uint8Array({ maxLength: 130, size: "max" });
  const ends = fc.array(fc.constantFrom(0, 1, 255), { maxLength: 2 });
  await fc.assert(
    fc.property(prefixes, ends, ends, (prefix, end, otherEnd) => {
      const one = Uint8Array.of(...prefix, ...end);
      const other = Buffer.of(...prefix, ...otherEnd);
      expect(compareBytes(one, other)).toBe(Buffer.compare(one, other));
      expect(equalBytes(one, other)).toBe(other.equals(one));
    }),
    { numRuns: 1_000 },
  );
});
