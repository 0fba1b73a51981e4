import { expect, test, vi } from "vitest";
import { digestOf } from "../../../../src/machine/result-hash.ts";
import { simulate } from "../../../../src/tools/testing/index.ts";

// See `MAX_HEAP_BYTES`. The abort needs a rare garbage collection, so this looks for its precondition.

const { watched, callers } = vi.hoisted(() => {
  const callers = new Set<string>();
  /** V8 keeps at most 64 bytes in its heap, and allocates a buffer for them when that is first read. */
  function isOnHeap(value: unknown): boolean {
    if (!(value instanceof Uint8Array) || value.length === 0 || value.length > 64) return false;
    const before = process.memoryUsage().arrayBuffers;
    return value.buffer.byteLength === process.memoryUsage().arrayBuffers - before;
  }
  const watched =
    <Args extends unknown[], Result>(real: (...args: Args) => Result) =>
    (...args: Args) => {
      if (args.some(isOnHeap))
        callers.add(String(new Error().stack?.split("\n").find((line) => /src.*\.ts/.test(line))));
      return real(...args);
    };
  return { watched, callers };
});

vi.mock("node:zlib", async (original) => {
  const zlib = await original<typeof import("node:zlib")>();
  return { ...zlib, crc32: watched(zlib.crc32) };
});

test("simulations and digests pass no array of V8's heap to crc32 or Buffer.compare", async () => {
  const compare = watched(Buffer.compare);
  vi.spyOn(Buffer, "compare").mockImplementation(compare);
  for (let tries = 0; tries < 10; tries++) Buffer.compare(new Uint8Array(8), new Uint8Array(8));
  expect(callers.size).toBe(1);
  callers.clear();

  const machine = new URL("./fixtures/tally.ts", import.meta.url);
  const { failures, soloCalls } = await simulate({ machine, seeds: [1, 2], forMs: 2_000, threads: 0 });
  expect(failures).toEqual([]);
  expect(soloCalls).toBeGreaterThan(0);
  digestOf(new Uint8Array(8));
  expect([...callers]).toEqual([]);
});
