import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ChangeHistory } from "../../../../src/cluster/kv/map/change-history.ts";
import { packRow } from "../../../../src/cluster/kv/map/key-value-row.ts";
import { Chunk } from "../../../../src/cluster/kv/map/row-arena.ts";
import { joinRows } from "../../../../src/machine/codec/rows.ts";
import { bufferBytes } from "../../../machine/fixtures/buffer-bytes.ts";

const MIB = 1 << 20;
const all = () => true;

describe("the history of changes", () => {
  test("frees the values of dropped changes soon, even if only a few were dropped", () => {
    const history = new ChangeHistory(0);
    const before = bufferBytes();
    for (let index = 1; index <= 200; index++) {
      history.add(index, { key: "k", value: new Uint8Array(MIB), version: index });
    }
    expect((bufferBytes() - before) / MIB).toBeLessThan(100);
    const { firstIndex } = history.since(199, all, 10);
    // Seven changes take 8 MiB together with what they need beside their values. One more comes before and one after
    // them.
    expect(firstIndex).toBe(192);
    expect(history.since(firstIndex - 1, all, 10).changes.map(({ index }) => index)).toEqual([
      192, 193, 194, 195, 196, 197, 198, 199, 200,
    ]);
  });

  test("also drops small changes by the memory that they take", () => {
    const history = new ChangeHistory(0, 1_000_000);
    for (let index = 1; index <= 200_000; index++) history.add(index, { key: "k", value: 1, version: index });
    const { firstIndex } = history.since(200_000, all, 10);
    expect(200_001 - firstIndex).toBeGreaterThan(10_000);
    expect(200_001 - firstIndex).toBeLessThan((8 * MIB) / 100);
  });

  test("counts two bytes for each character of a text", () => {
    const history = new ChangeHistory(0);
    for (let index = 1; index <= 20; index++) history.add(index, { key: "k", value: "x".repeat(MIB), version: index });
    expect(history.since(19, all, 10).firstIndex).toBe(16);
  });

  test("treats a value that was written as a row like any other, and counts its bytes", () => {
    const row = Buffer.from(packRow({ key: "k", version: 4, value: ["v"] }));
    const chunk = new Chunk(Buffer.concat([...joinRows([row])]), 4);
    const history = new ChangeHistory(0);
    history.addRow(7, chunk, 4);
    history.add(8, { key: "k", value: 2, version: 5 });
    expect(history.since(0, all, 10).changes).toEqual([
      { index: 7, key: "k", value: ["v"], version: 4 },
      { index: 8, key: "k", value: 2, version: 5 },
    ]);
    const largest = packRow({ key: "k", version: 1, value: "x".repeat(MIB) });
    const large = new Chunk(Buffer.concat([...joinRows([largest])]), 4);
    for (let index = 9; index <= 28; index++) history.addRow(index, large, 4);
    expect(history.since(27, all, 10).firstIndex).toBe(20);
    expect([chunk.isRead, large.isRead]).toEqual([false, true]);
  });

  test.each([0, 1, 2, 3, 7, 8, 50])("keeps the latest %i changes, in order, and frees all others", (maxChanges) => {
    const row = packRow({ key: "k", version: 4, value: "v" });
    const chunk = new Chunk(Buffer.concat([...joinRows([row])]), 4);
    const history = new ChangeHistory(0, maxChanges);
    for (let index = 1; index <= 200; index++) {
      if (index % 3 === 0) history.addRow(index, chunk, 4);
      else history.add(index, { key: "k", value: index, version: index });
      const kept = Math.min(index, maxChanges);
      const { firstIndex, changes } = history.since(index - kept, all, 1_000);
      expect([firstIndex, changes.map((change) => change.index)]).toEqual([
        index - kept + 1,
        Array.from({ length: kept }, (_, at) => index - kept + 1 + at),
      ]);
      if (kept > 1) expect(history.since(index - 1, all, 1_000).changes).toHaveLength(1);
    }
    for (let index = 201; index <= 200 + maxChanges; index++) history.add(index, { key: "k", value: 1, version: 1 });
    expect(chunk.isRead).toBe(false);
  });

  test("keeps all changes of a large entry until the later ones, except the latest, exceed the limit alone", () => {
    const history = new ChangeHistory(0, 10);
    const add = (index: number, count: number) => {
      for (let at = 0; at < count; at++) history.add(index, { key: `k${at}`, value: index, version: 1 });
    };
    add(1, 1);
    add(2, 1_000);
    expect(history.since(1, all, 10)).toMatchObject({ firstIndex: 1, changes: { length: 1_000 } });
    for (let index = 3; index <= 11; index++) add(index, 1);
    // A watch that waited for the first of them still finds it, although eight others were made after it.
    expect(history.since(1, all, 10)).toMatchObject({ firstIndex: 2, changes: { length: 1_000 } });
    add(12, 1);
    expect(history.since(2, all, 10)).toMatchObject({ firstIndex: 3, changes: { length: 10 } });
    add(13, 1_000);
    add(14, 1_000);
    expect(history.since(12, all, 10).firstIndex).toBe(13);
    add(15, 1);
    expect(history.since(13, all, 10).firstIndex).toBe(14);
  });

  test("keeps the same changes whether or not it was read meanwhile, and holds just their chunks", async () => {
    const bytes = Buffer.concat([...joinRows([packRow({ key: "k", version: 1, value: "v" })])]);
    // For each log entry its changes: the number of a chunk, or -1 for an object.
    const entries = fc.array(fc.array(fc.integer({ min: -1, max: 2 }), { minLength: 1 }), {
      minLength: 1,
      size: "large",
    });
    await fc.assert(
      fc.property(
        entries,
        fc.integer({ min: 1, max: 300 }),
        fc.integer({ min: 1, max: 50 }),
        (made, maxChanges, readEvery) => {
          const history = new ChangeHistory(0, maxChanges);
          const chunks = Array.from({ length: made.length + 2 }, () => new Chunk(bytes, 4));
          const kept = made.map((changes, at) =>
            changes.map((offset) => (offset < 0 ? undefined : chunks[at + offset])),
          );
          for (const [at, changes] of kept.entries()) {
            for (const chunk of changes) {
              if (chunk === undefined) history.add(at + 1, { key: "k", value: "v", version: 1 });
              else history.addRow(at + 1, chunk, 4);
            }
            if (at % readEvery === 0) history.part(at, 0, all);
          }
          const count = (lists: readonly unknown[][]) => lists.reduce((sum, { length }) => sum + length, 0);
          while (kept.length > 1 && count(kept.slice(1, -1)) + 2 > maxChanges) kept.shift();
          const after = made.length - kept.length;
          expect(history.part(after, 0, all)).toMatchObject({
            firstIndex: after + 1,
            changes: { length: count(kept) },
          });
          const held = new Set(kept.flat());
          expect(chunks.map(({ isRead }) => isRead)).toEqual(chunks.map((chunk) => held.has(chunk)));
        },
      ),
      { seed: 7 },
    );
  });

  test("frees large values without being read, also when only small changes follow", () => {
    const large = new Chunk(
      Buffer.concat([...joinRows([packRow({ key: "k", version: 1, value: "x".repeat(MIB) })])]),
      4,
    );
    const history = new ChangeHistory(0);
    history.addRow(1, large, 4);
    history.add(2, { key: "k", value: new Uint8Array(9 * MIB), version: 2 });
    expect(large.isRead).toBe(true);
    history.add(3, { key: "k", value: 1, version: 3 });
    expect(large.isRead).toBe(false);
  });

  test("keeps a large value as long as a small one, and no longer", () => {
    const history = new ChangeHistory(0);
    const add = (index: number, bytes: number) =>
      history.add(index, { key: "k", value: new Uint8Array(bytes), version: 1 });
    const before = bufferBytes();
    add(1, 30 * MIB);
    add(2, 2 * MIB);
    add(3, 7 * MIB);
    expect(history.since(0, all, 10)).toMatchObject({ firstIndex: 1, changes: { length: 3 } });
    add(4, 1);
    expect(history.since(1, all, 10)).toMatchObject({ firstIndex: 2, changes: { length: 3 } });
    expect((bufferBytes() - before) / MIB).toBeLessThan(10);
  });

  test("frees the memory for the many changes of one entry", () => {
    const history = new ChangeHistory(0);
    const before = bufferBytes();
    for (let at = 0; at < 200_000; at++) history.add(1, { key: "k", value: at, version: 1 });
    expect(bufferBytes() - before).toBeGreaterThan(4 * MIB);
    for (let index = 2; index <= 30_000; index++) history.add(index, { key: "k", value: index, version: 1 });
    expect(bufferBytes() - before).toBeLessThan(2 * MIB);
    const { firstIndex, changes } = history.since(20_000, all, 10_000);
    expect([firstIndex, changes.length]).toEqual([20_001, 10_000]);
    expect(changes.every(({ index, value }) => index === value)).toBe(true);
  });

  test("returns all changes after any position, in parts that may end within an entry", async () => {
    const entries = fc.array(
      fc.record({ changes: fc.integer({ min: 1, max: 12 }), gap: fc.integer({ min: 1, max: 3 }) }),
    );
    await fc.assert(
      fc.property(entries, fc.nat(), fc.constantFrom("", "b"), (made, from, prefix) => {
        const history = new ChangeHistory(0);
        // A part may have three of these.
        const value = new Uint8Array(3 * (MIB >> 1));
        const added: { after: number; told: number; key: string; version: number }[] = [];
        let index = 0;
        for (const { changes, gap } of made) {
          index += gap;
          for (let told = 0; told < changes; told++) {
            const key = told % 3 === 0 ? "b" : "a";
            const version = added.push({ after: index - 1, told, key, version: added.length + 1 });
            history.add(index, { key, value, version });
          }
        }
        const { firstIndex } = history.since(index, all, 1);
        const kept = added.filter(({ after }) => after + 1 >= firstIndex);
        const begin = from % Math.max(1, kept.length);
        let { after, told } = kept[begin] ?? { after: index, told: 0 };
        const found: number[] = [];
        const places: (readonly [index: number, place: number])[] = [];
        for (let isOver = false; !isOver;) {
          const part = history.part(after, told, (key) => key.startsWith(prefix));
          expect(part.changes.length).toBeLessThanOrEqual(3);
          found.push(...part.changes.map(({ version }) => version));
          places.push(...part.changes.map(({ index }, at) => [index, part.places?.[at] ?? -1] as const));
          isOver = part.upTo === undefined;
          [after, told] = [part.upTo ?? 0, part.told ?? 0];
        }
        const wanted = kept.slice(begin).filter(({ key }) => key.startsWith(prefix));
        expect(found).toEqual(wanted.map(({ version }) => version));
        // A reader can go on from the position of each of them.
        const next = places.map(([index, place]) => {
          const fits = (key: string) => key.startsWith(prefix);
          for (let [after, told] = place === 0 ? [index, 0] : [index - 1, place]; ;) {
            const part = history.part(after, told, fits);
            if (part.changes.length > 0 || part.upTo === undefined) return part.changes[0]?.version;
            [after, told] = [part.upTo, part.told ?? 0];
          }
        });
        expect(next).toEqual([...found.slice(1), ...(found.length > 0 ? [undefined] : [])]);
      }),
      { seed: 6 },
    );
  });

  test("examines a limited number of changes for an answer, and reports its position even if no change matched", () => {
    const history = new ChangeHistory(0);
    for (let at = 0; at < 100_000; at++) history.add(3, { key: at === 90_000 ? "wanted" : "k", value: at, version: 1 });
    const answers = [];
    for (let [after, told] = [0, 0]; ;) {
      const answer = history.part(after, told, (key) => key === "wanted");
      answers.push([answer.upTo, answer.told, answer.changes.length]);
      if (answer.upTo === undefined) break;
      [after, told] = [answer.upTo, answer.told ?? 0];
    }
    expect(answers).toEqual([
      [2, 32_768, 0],
      [2, 65_536, 0],
      [2, 98_304, 1],
      [undefined, undefined, 0],
    ]);
  });

  test("leaves out no change of the next entry, even if the position claims more changes than the last entry has", () => {
    const history = new ChangeHistory(0);
    for (const index of [3, 3, 4, 5]) history.add(index, { key: "k", value: index, version: 1 });
    const indices = (after: number, told: number) => history.part(after, told, all).changes.map(({ index }) => index);
    expect([indices(2, 1), indices(2, 2), indices(2, 9), indices(1, 1)]).toEqual([
      [3, 4, 5],
      [4, 5],
      [4, 5],
      [3, 3, 4, 5],
    ]);
  });

  test.each([Number.NaN, -1, 1.5, "5"])("cannot keep %s changes", (maxChanges) => {
    expect(() => new ChangeHistory(0, maxChanges as number)).toThrow("maxChanges: expected a whole number, 0 or more");
  });
});
