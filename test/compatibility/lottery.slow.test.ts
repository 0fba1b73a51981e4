import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { inspectArchive } from "../../src/cluster/archive/inspect-archive.ts";
import { open, type RestoreOptions, restore } from "../../src/index.ts";
import { isSoak } from "../built/seed.ts";
import { Lottery, lotteryIn, type Moment } from "./lottery.ts";
import { unpackAside } from "./open-states.ts";
import { versionsOf } from "./versions.ts";

const CENTURY_MS = 36_525 * 86_400_000;

const VERSIONS = versionsOf("lottery");

describe.each(VERSIONS)("the archive of version %s", (version) => {
  function unpack() {
    const folder = unpackAside(`lottery.${version}.tar.br`);
    const { url, directory, moments } = lotteryIn(folder);
    let copies = 0;
    async function restored(options: RestoreOptions = {}): Promise<number[]> {
      const copy = join(folder, `copy-${++copies}`);
      await restore(url, copy, options);
      await using app = await open({ Lottery }, { directory: copy, peers: 1 });
      return await app.Lottery.get("one").list();
    }
    return { url, directory, restored, moments: JSON.parse(readFileSync(moments, "utf8")) as Moment[] };
  }

  test("is sound, and gives the state of each time", async () => {
    const { url, moments, restored } = unpack();
    const takeovers = [{ wentBack: false }, { wentBack: true }];
    expect(await inspectArchive(url)).toMatchObject({ problems: [], bases: [{}, {}], takeovers, ranges: [{}] });
    expect(moments.map(({ numbers }) => numbers.length)).toEqual([2, 3, 4, 4]);
    // In CI, the versions take turns.
    const chosen = moments.filter((_, nth) => isSoak() || nth % 2 === VERSIONS.indexOf(version) % 2);
    for (const { at, numbers } of chosen) expect(await restored({ at })).toEqual(numbers);
  });

  test("is continued by its last writer", async () => {
    const { url, directory, moments, restored } = unpack();
    await using app = await open({ Lottery }, { directory, peers: 1, archive: { url, retainMs: CENTURY_MS } });
    const numbers = await app.Lottery.get("one").draw();
    await app.archived({ timeoutMs: 60_000 });
    expect(numbers.slice(0, -1)).toEqual(moments.at(-1)?.numbers);
    expect(await restored()).toEqual(numbers);
  });
});
