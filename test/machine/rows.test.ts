import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { joinRows, readRows } from "../../src/machine/codec/rows.ts";

const rows = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 30 });

function copies(source: Iterable<Uint8Array>): number[][] {
  return Array.from(source, (row) => Array.from(row));
}

describe("rows", () => {
  test("are read from chunks that are cut anywhere", async () => {
    await fc.assert(
      fc.property(rows, fc.array(fc.nat({ max: 9 })), (all, cuts) => {
        const bytes = Buffer.concat([...joinRows(all)]);
        const chunks: Uint8Array[] = [];
        let at = 0;
        for (const cut of cuts) {
          chunks.push(bytes.subarray(at, at + cut));
          at += cut;
        }
        chunks.push(bytes.subarray(at));
        expect(copies(readRows(chunks))).toEqual(copies(all));
      }),
    );
  });

  test("that are cut off anywhere are an error", async () => {
    await fc.assert(
      fc.property(rows, fc.nat(), (all, where) => {
        const bytes = Buffer.concat([...joinRows([...all, new Uint8Array([1, 2, 3])])]);
        const ends = [0];
        for (const row of all) ends.push((ends.at(-1) ?? 0) + 4 + row.byteLength);
        const end = where % bytes.byteLength;
        fc.pre(!ends.includes(end));
        expect(() => copies(readRows([bytes.subarray(0, end)]))).toThrow("bytes too early");
      }),
    );
  });

  test("are requested only for the next chunk, and chunks have about 64 KiB", () => {
    let pulled = 0;
    function* many(): Generator<Uint8Array> {
      for (; pulled < 1_000; pulled++) yield new Uint8Array(1_000);
    }
    const chunks = joinRows(many());
    const first = chunks.next().value as Uint8Array;
    expect(first.byteLength).toBe(66 * 1_004);
    expect(pulled).toBe(65);
    expect([...chunks].every((chunk) => chunk.byteLength <= 66 * 1_004)).toBe(true);
  });
});
