import { expect, test } from "vitest";
import { digestOf } from "../../src/machine/result-hash.ts";

test.each([
  ["primitives", [undefined, null, true, 1n, -0, 0.5, Number.NaN], 2116781427],
  ["strings", ["", "short", "x".repeat(65), "y".repeat(70_000)], 1804125185],
  ["records", { a: undefined, b: { c: [new Date(5), () => 1] } }, 446176998],
  ["bytes", [Uint8Array.of(1), Buffer.alloc(5_000, 1)], 810114904],
  ["the largest result", Array(99_999).fill(1), -1112067166],
  ["a larger result", Array(100_000).fill(1), 0],
])("the digest of %s is the one that other hosts expect", (_, result, digest) => {
  expect(digestOf(result)).toBe(digest);
});

test("a result that is too deep has no digest", () => {
  const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);
  expect(digestOf(nested(64))).not.toBe(0);
  expect(digestOf([nested(64), 1])).toBe(0);
});

test("the bits of a NaN in an array of floats do not count", () => {
  const [onArm, onIntel] = [0x7fc0_0000, 0xffc0_0000].map((bits) => new Float32Array(Uint32Array.of(bits).buffer));
  expect(digestOf(onArm)).toBe(digestOf(onIntel));
  expect(digestOf(onArm)).not.toBe(digestOf(Float32Array.of(1)));
});
