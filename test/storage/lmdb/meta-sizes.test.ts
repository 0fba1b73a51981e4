import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { noGate } from "../../../src/storage/gate.ts";
import { dataFile } from "../../../src/storage/lmdb/lmdb-file.ts";
import { parseMeta } from "../../../src/storage/lmdb/page-format.ts";
import { LmdbStore } from "../../../src/storage/lmdb.ts";
import { flipBit } from "../fixtures/live-bits.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

/** The offsets in a meta page of the numbers from which LMDB derives the size of its map. */
const SIZES = [
  ["the map's size", 40],
  ["the last page", 144],
] as const;

test.each(
  SIZES.flatMap(([field, at]) => (["process", "disk"] as const).map((durability) => ({ field, at, durability }))),
)(
  "with a high bit of $field flipped, a store with durability $durability opens or is refused as damaged",
  async ({ at, durability }) => {
    const folder = temporaryFolder();
    onTestFinished(() => folder.remove());
    const [original, path] = [join(folder.path, "original"), join(folder.path, "copy")];
    const options = { ...OPTIONS, durability, gate: noGate, flushesAtClose: false };
    await (await LmdbStore.open({ ...options, path: original, born: false })).close();
    const pageSize = parseMeta(readFileSync(dataFile(original)))?.pageSize ?? 0;
    const outcomes = new Set<string>();
    for (const page of [0, pageSize]) {
      for (let bit = 28; bit < 50; bit++) {
        rmSync(path, { recursive: true, force: true });
        cpSync(original, path, { recursive: true });
        flipBit(dataFile(path), page + at + (bit >> 3), bit % 8);
        await LmdbStore.open({ ...options, path, born: true }).then(
          (store) => store.close(),
          (error) => outcomes.add(error.code === "ERR_STORAGE_CORRUPT" ? error.code : `bit ${bit}: ${error.message}`),
        );
      }
    }
    expect([...outcomes]).toEqual(["ERR_STORAGE_CORRUPT"]);
  },
);
