import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { emptyPut, readPut } from "../../../../src/cluster/kv/map/encoded-put.ts";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { packRow as rowOf } from "../../../../src/cluster/kv/map/key-value-row.ts";
import type { KeyValueChanges, KeyValueEntry } from "../../../../src/cluster/kv/map/key-value-types.ts";
import { MemoryCells } from "../../../../src/cluster/kv/map/memory-cells.ts";
import { pack } from "../../../../src/machine/codec/codec.ts";
import { joinRows, RowFinder } from "../../../../src/machine/codec/rows.ts";
import { Source } from "../../../../src/machine/codec/source.ts";
import { preparesQueries } from "../../../../src/machine/offers.ts";

/** Short and long keys, with and without characters beyond ASCII. Some are prefixes of others. */
const keys = fc.oneof(
  fc.string({ minLength: 1, maxLength: 2, unit: fc.constantFrom("a", "b", "é") }),
  fc.string({ minLength: 29, maxLength: 34, unit: fc.constantFrom("a", "é") }),
);

function packRow(entry: KeyValueEntry): Uint8Array {
  return rowOf(entry).slice();
}

function restored(rows: Iterable<Uint8Array>, count = 0): MemoryCells {
  const cells = new MemoryCells(count);
  const finder = new RowFinder();
  for (const chunk of joinRows(rows)) for (const place of finder.add(chunk)) cells.restore(place);
  return cells;
}

/** @returns whether the cells accepted the put as bytes. */
function put(cells: MemoryCells, key: string, value: unknown): boolean {
  const [source, found] = [new Source(), emptyPut()];
  const bytes = pack({ op: "put", key, value });
  source.switchTo(bytes);
  return readPut(source, 0, bytes.byteLength, found) && cells.put(source, found, 1, { addRow: () => {} });
}

function entriesOf(cells: Iterable<Omit<KeyValueEntry, "expiresAt">>) {
  return Array.from(cells, ({ key, value, version }) => [key, value, version]);
}

type Twin = Map<string, { readonly value: unknown; readonly version: number }>;

function twinEntries(twin: Twin) {
  return Array.from(twin, ([key, { value, version }]) => [key, value, version]);
}

describe("cells in memory", () => {
  test("behave like a Map, however they were written: restored, put as bytes, or set as values", async () => {
    const acts = fc.record({ what: fc.constantFrom("put", "put", "set", "delete"), key: keys, value: fc.nat() });
    await fc.assert(
      fc.property(fc.uniqueArray(keys), fc.array(acts, { maxLength: 80 }), fc.nat(80), (there, all, when) => {
        const cells = restored(there.map((key, at) => packRow({ key, version: 1, value: at })));
        const twin: Twin = new Map(there.map((key, at) => [key, { value: at, version: 1 }]));
        let seen: ReturnType<MemoryCells["all"]> | undefined;
        let seenTwin: unknown;
        for (const [at, { what, key, value }] of all.entries()) {
          if (at === when) {
            seen = cells.all();
            seenTwin = twinEntries(twin);
          }
          const version = (twin.get(key)?.version ?? 0) + 1;
          if (what === "delete") {
            cells.set(key, undefined);
            twin.delete(key);
            continue;
          }
          if (what === "set" || !put(cells, key, value)) cells.set(key, { key, value, version });
          twin.set(key, { value, version });
        }
        expect(cells.size).toBe(twin.size);
        expect(entriesOf(cells.all())).toEqual(twinEntries(twin));
        for (const key of [...there, "a", "b", "é"]) expect(cells.get(key)?.value).toBe(twin.get(key)?.value);
        const sorted = [...twin.keys()].sort();
        expect(Array.from(cells.from("a"), ({ key }) => key)).toEqual(sorted.filter((key) => key >= "a"));
        if (seen !== undefined) expect(entriesOf(seen)).toEqual(seenTwin);
      }),
      { numRuns: 500 },
    );
  });

  test("are scanned in order after keys were put as bytes and removed", () => {
    const cells = new MemoryCells();
    put(cells, "b", 1);
    expect(Array.from(cells.from(""), ({ key }) => key)).toEqual(["b"]);
    put(cells, "a", 1);
    put(cells, "b", 2);
    cells.set("c", { key: "c", value: 1, version: 1 });
    cells.set("b", undefined);
    expect(Array.from(cells.from(""), ({ key }) => key)).toEqual(["a", "c"]);
  });

  test("are sorted step by step while keys come and go, even if that is abandoned or a scan cannot wait", async () => {
    const acts = fc.record({ what: fc.constantFrom("step", "step", "other", "put", "delete"), key: fc.nat(2_000) });
    await fc.assert(
      fc.property(fc.array(acts, { maxLength: 60 }), fc.constantFrom("finished", "dropped"), (all, end) => {
        const cells = restored(
          Array.from({ length: 1_500 }, (_, at) => packRow({ key: `key${at}`, version: 1, value: at })),
        );
        const twin = new Set(Array.from({ length: 1_500 }, (_, at) => `key${at}`));
        const [one, other] = [cells.sort(), cells.sort()];
        for (const { what, key: number } of all) {
          const key = `key${number}`;
          if (what === "step") one?.next();
          else if (what === "other") other?.next();
          else if (what === "put") {
            put(cells, key, 1);
            twin.add(key);
          } else {
            cells.set(key, undefined);
            twin.delete(key);
          }
        }
        if (end === "finished") {
          while (one?.next().done !== true);
          expect(cells.sort()).toBeUndefined();
        }
        expect(Array.from(cells.from("key1"), ({ key }) => key)).toEqual(
          [...twin].sort().filter((key) => key >= "key1"),
        );
        expect(cells.sort()).toBeUndefined();
        // The other sorting had no effect.
        expect(other?.next().done).toBe(true);
        expect(cells.size).toBe(twin.size);
      }),
    );
  });

  test("are found among tens of thousands, also when the numbers of removed ones are used again", () => {
    const cells = restored(
      Array.from({ length: 20_000 }, (_, at) => packRow({ key: `key${at}`, version: 1, value: at })),
      20_000,
    );
    const twin = new Map(Array.from({ length: 20_000 }, (_, at) => [`key${at}`, at]));
    for (let at = 0; at < 60_000; at++) {
      const gone = `key${(at * 7_919) % 20_000}`;
      cells.set(gone, undefined);
      twin.delete(gone);
      put(cells, `new${at % 15_000}`, at);
      twin.set(`new${at % 15_000}`, at);
    }
    expect(cells.size).toBe(twin.size);
    expect(Array.from(cells.all(), ({ key, value }) => [key, value])).toEqual([...twin]);
    for (const [key, value] of twin) expect(cells.get(key)?.value).toBe(value);
    expect(cells.get("key0")).toBeUndefined();
  });

  test("count versions from those that were restored or set, in numbers of one byte and of more", () => {
    const versions = [1, 127, 128, 255, 256, 65_535, 65_536, 2 ** 32 - 2];
    const cells = restored(versions.map((version) => packRow({ key: `r${version}`, version, value: "old" })));
    for (const version of versions) {
      cells.set(`s${version}`, { key: `s${version}`, value: "old", version });
      for (const kind of ["r", "s"]) {
        expect(put(cells, `${kind}${version}`, "new")).toBe(true);
        expect(cells.get(`${kind}${version}`)?.version).toBe(version + 1);
        expect(cells.get(`${kind}${version}`)?.entry?.()).toEqual({
          key: `${kind}${version}`,
          value: "new",
          version: version + 1,
        });
      }
    }
    expect(put(cells, `r${2 ** 32 - 2}`, "newer")).toBe(false);
    const beyond = restored([packRow({ key: "k", version: 2 ** 40, value: "old" })]);
    expect(put(beyond, "k", "new")).toBe(false);
    expect(entriesOf(beyond.all())).toEqual([["k", "old", 2 ** 40]]);
  });

  test("provide the same row that packing them would make", () => {
    const cells = restored([packRow({ key: "restored", version: 3, value: { some: "value" } })]);
    put(cells, "put", "x".repeat(300));
    cells.set("set", { key: "set", value: 1, version: 1 });
    for (const key of ["restored", "put"]) {
      const cell = cells.get(key);
      expect(Buffer.from(cell?.row?.() ?? [])).toEqual(Buffer.from(packRow(cell?.entry?.() as KeyValueEntry)));
    }
    expect(cells.get("set")?.row?.()).toBeUndefined();
  });

  test("refuse two rows of one key, and bytes that are not a row", () => {
    for (const key of ["a", "é", "a long key, of more bytes than 31 are"]) {
      const row = () => Buffer.from(packRow({ key, version: 1, value: 1 }));
      expect(() => restored([row(), row()])).toThrow("duplicate record for the key");
    }
    for (const bad of ["text", [1, 2, 3], ["key", 1], { key: 1 }]) {
      expect(() => restored([pack(bad)])).toThrow("not a valid record:");
    }
    const cut = packRow({ key: "a key", version: 1, value: 1 }).slice(0, 5);
    expect(() => restored([cut])).toThrow("not a valid record:");
  });
});

/** Executes `run`, and calls `onMade` before each byte array of `size` bytes is allocated. */
function withUint8Array(size: number, onMade: () => void, run: () => void): void {
  const original = globalThis.Uint8Array;
  globalThis.Uint8Array = new Proxy(original, {
    construct(target, args: unknown[], newTarget) {
      if (args[0] === size) onMade();
      return Reflect.construct(target, args, newTarget);
    },
  });
  try {
    run();
  } finally {
    globalThis.Uint8Array = original;
  }
}

function countBuffers(run: () => void, size: number): number {
  let count = 0;
  withUint8Array(size, () => count++, run);
  return count;
}

describe("the memory of cells", () => {
  const KIB = 1 << 10;

  function heldBy(fill: (cells: MemoryCells) => void): { cells: MemoryCells; bytes: number } {
    const cells = new MemoryCells();
    fill(cells);
    return { cells, bytes: cells.heldBytes };
  }

  test("is small for a small map, and about the size of the rows for a map that only grows", () => {
    expect(heldBy((cells) => put(cells, "k", "v")).bytes).toBe(512);
    const { bytes } = heldBy((cells) => {
      for (let at = 0; at < 10_000; at++) put(cells, `k${at}`, "x".repeat(KIB));
    });
    expect(bytes).toBeGreaterThan(10_000 * KIB);
    expect(bytes).toBeLessThan(10_000 * KIB * 1.1);
  });

  test.each([
    ["one after the other", (at: number) => at % 1_000],
    ["at random", (at: number) => (at * 7_919 + ((at * at) % 613)) % 1_000],
    ["with most writes to the same ones", (at: number) => (at % 50 === 0 ? (at / 50) % 1_000 : at % 3)],
  ])("is at most about twice the size of the rows if they are overwritten %s", (_, next) => {
    const { cells, bytes } = heldBy((cells) => {
      for (let at = 0; at < 1_000; at++) put(cells, `k${at}`, `${at}:${"x".repeat(4 * KIB)}`);
      for (let at = 0; at < 30_000; at++) put(cells, `k${next(at)}`, `${next(at)}:${"y".repeat(4 * KIB)}`);
    });
    expect(bytes).toBeLessThan(2 * 1_000 * 4.1 * KIB + 1.5 * KIB * KIB);
    for (let at = 0; at < 1_000; at++) expect(String(cells.get(`k${at}`)?.value)).toMatch(new RegExp(`^${at}:[xy]+$`));
  });

  test("is freed when most rows are removed or replaced by values, and the others stay intact", () => {
    const { cells, bytes } = heldBy((cells) => {
      for (let at = 0; at < 2_000; at++) put(cells, `k${at}`, `${at}:${"x".repeat(4 * KIB)}`);
      for (let at = 0; at < 2_000; at++) {
        if (at % 40 === 0) continue;
        cells.set(`k${at}`, at % 2 === 0 ? undefined : { key: `k${at}`, value: at, version: 2 });
      }
    });
    expect(bytes).toBeLessThan(2 * 50 * 4.1 * KIB + 1.5 * KIB * KIB);
    expect(cells.size).toBe(1_000 + 50);
    for (let at = 0; at < 2_000; at += 40) expect(cells.get(`k${at}`)?.value).toBe(`${at}:${"x".repeat(4 * KIB)}`);
  });

  test("is also freed for restored chunks, and for rows larger than a chunk", () => {
    const cells = restored(
      Array.from({ length: 1_000 }, (_, at) => packRow({ key: `k${at}`, version: 1, value: "x".repeat(8 * KIB) })).map(
        (row) => Buffer.from(row),
      ),
    );
    expect(cells.heldBytes).toBeGreaterThan(8_000 * KIB);
    for (let at = 0; at < 990; at++) cells.set(`k${at}`, undefined);
    for (let at = 0; at < 100; at++) put(cells, "large", "z".repeat(300 * KIB));
    expect(cells.heldBytes).toBeLessThan(2 * 400 * KIB + 1.5 * KIB * KIB);
    for (let at = 990; at < 1_000; at++) expect(cells.get(`k${at}`)?.value).toBe("x".repeat(8 * KIB));
    expect(String(cells.get("large")?.value)).toHaveLength(300 * KIB);
  });

  test("is reused only when no snapshot or history reads it any more", () => {
    const map = new KeyValueMap({ maxChanges: 2_000 });
    const write = (times: number, mark: string) => {
      for (let at = 0; at < times; at++) {
        const key = `k${(at * 7_919) % 4_000}`;
        const bytes = pack({ op: "put", key, value: `${key}:${mark}:${"x".repeat(KIB)}` });
        if (map.applyEncoded(bytes, 0, bytes.byteLength) === undefined) throw new Error(`not taken as bytes: ${key}`);
      }
    };
    write(8_000, "first");
    const view = map.snapshot();
    // This writes and moves about 200 MB.
    const made = countBuffers(() => write(100_000, "second"), 128 * KIB);
    expect(made).toBeGreaterThan(0);
    expect(made).toBeLessThan(200);
    const restored = new KeyValueMap();
    restored.restore(view);
    write(8_000, "third");
    const holds = (of: KeyValueMap, mark: string) => (key: string) =>
      String(of.query({ op: "get", key })).startsWith(`${key}:${mark}:x`);
    const keys = Array.from({ length: 4_000 }, (_, at) => `k${at}`);
    expect(keys.filter(holds(restored, "first"))).toHaveLength(4_000);
    expect(keys.filter(holds(map, "third"))).toHaveLength(4_000);
    const { changes } = map.query({ op: "changes", after: 115_900 }) as KeyValueChanges;
    expect(changes.length).toBeGreaterThan(90);
    for (const { key, value } of changes) expect(String(value).startsWith(`${key}:third:`)).toBe(true);
  });

  test("that cannot be allocated leaves all entries intact", () => {
    const cells = new MemoryCells();
    for (let at = 0; at < 2_000; at++) put(cells, `k${at}`, `${at}:${"x".repeat(4 * KIB)}`);
    // This view is still read, so none of the memory can be reused.
    const view = cells.all();
    let failures = 0;
    const act = (at: number) => {
      if (at % 3 === 0) cells.set(`k${at}`, undefined);
      else if (at % 3 === 1) cells.set(`k${at}`, { key: `k${at}`, value: at, version: 2 });
    };
    const refuse = () => {
      failures++;
      throw new RangeError("no memory");
    };
    withUint8Array(128 * KIB, refuse, () => {
      for (let at = 0; at < 2_000; at++) act(at);
    });
    expect(failures).toBeGreaterThan(0);
    expect(cells.size).toBe(2_000 - 667);
    expect(Array.from(cells.all())).toHaveLength(2_000 - 667);
    for (let at = 1; at < 2_000; at += 3) expect(cells.get(`k${at}`)?.value).toBe(at);
    for (let at = 2; at < 2_000; at += 3) expect(cells.get(`k${at}`)?.value).toBe(`${at}:${"x".repeat(4 * KIB)}`);
    expect(Array.from(view)).toHaveLength(2_000);
    const before = cells.heldBytes;
    put(cells, "k2", "new");
    expect(cells.heldBytes).toBeLessThan(before);
  });
});

test("a map sorts its keys in prepareQuery, before the first query that needs them in order", () => {
  const map = new KeyValueMap();
  for (const key of ["b", "a"]) map.apply({ op: "put", key, value: 1 });
  const scan = { op: "scan" } as const;
  expect(map.prepareQuery({ op: "get", key: "a" })).toBeUndefined();
  const unprepared = map.prepareQuery(scan);
  expect(map.prepareQuery({ op: "keys" })?.next().done).toBe(true);
  expect(map.prepareQuery(scan)).toBeUndefined();
  expect(unprepared?.next().done).toBe(true);
  expect(map.query(scan)).toMatchObject({ entries: [{ key: "a" }, { key: "b" }] });
});

test("prepareQuery is not called for a subclass that overrides query", () => {
  class Own extends KeyValueMap {
    override query(): number {
      return 1;
    }
  }
  expect(preparesQueries(new KeyValueMap())).toBe(true);
  expect(preparesQueries(new Own())).toBe(false);
});
