import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import DurableKeyValueMap from "../../../../src/cluster/kv/map/durable-key-value.ts";
import type { KeyValueCommand } from "../../../../src/cluster/kv/map/key-value-types.ts";
import { Decoder } from "../../../../src/machine/codec/decoder.ts";
import { Overlay } from "../../../../src/machine/overlay.ts";

// The work of the durable map for a command, counted in decoded bytes and in reads of the table.

function countingMap() {
  const records = new Map<string, Uint8Array | undefined>();
  const get = vi.fn((key: string) => records.get(key));
  const overlay = new Overlay({ get, page: () => [] });
  const map = new DurableKeyValueMap();
  const decode = vi.spyOn(Decoder.prototype, "decode");
  onTestFinished(() => decode.mockRestore());
  let index = 0;
  return {
    apply: (command: KeyValueCommand) =>
      overlay.change(
        (state) => map.apply(command, { index: ++index }, state),
        () => true,
      ),
    /** Writes the changes back, and begins to count. */
    save() {
      for (const [key, value] of overlay.changes) records.set(key, value);
      overlay.clear();
      decode.mockClear();
      get.mockClear();
    },
    decodedBytes: () => decode.mock.calls.reduce((sum, [, start, end]) => sum + end - start, 0),
    readsOf: (key: string) => get.mock.calls.filter(([stored]) => stored === `e${key}`).length,
  };
}

const append = { op: "append", key: "log", value: "é" } as const;

test.each<KeyValueCommand>([append, { op: "txn", commands: [append] }])(
  "appends decode a string once between two write-backs: $op",
  (command) => {
    const map = countingMap();
    map.apply({ op: "put", key: "log", value: "x".repeat(10_000) });
    map.save();
    for (let count = 0; count < 50; count++) map.apply(command);
    expect(map.decodedBytes()).toBeLessThan(11_000);
    map.save();
    expect(map.apply({ op: "get", key: "log" })).toBe("x".repeat(10_000) + "é".repeat(50));
    expect(map.apply({ op: "set", key: "log", value: 1, version: 0 })).toEqual({ ok: false, version: 51 });
  },
);

test("a conditional put finds the version behind any value without decoding it", async () => {
  const map = countingMap();
  const long = (length: number) => Array.from({ length }, (_, at) => at - 200);
  const values = fc.letrec((tie) => ({
    value: fc.oneof(
      fc.constantFrom(undefined, null, true, 2n ** 63n, new Date(0), new Date(1), new Date(-1), "é".repeat(200)),
      fc.oneof(fc.double(), fc.integer(), fc.string(), fc.uint8Array()),
      fc.array(tie("value"), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom("a", "b"), tie("value"), { maxKeys: 2, noNullPrototype: true }),
    ),
  })).value;
  const examples = [20, 70_000].flatMap((length): [unknown][] => [[long(length)], [{ ...long(length) }]]);
  let version = 0;
  await fc.assert(
    fc.property(values, (value) => {
      map.apply({ op: "put", key: "k", value: [value] });
      map.save();
      expect(map.apply({ op: "set", key: "k", value: 1, version: 0 })).toEqual({ ok: false, version: ++version });
      expect(map.decodedBytes()).toBe(0);
    }),
    { numRuns: 300, examples },
  );
});

test("a transaction looks each key that it puts up once", () => {
  const map = countingMap();
  map.apply({ op: "put", key: "old", value: 1 });
  map.save();
  map.apply({ op: "txn", commands: ["old", "new"].map((key) => ({ op: "put", key, value: 2 })) });
  expect(["old", "new"].map(map.readsOf)).toEqual([1, 1]);
});
