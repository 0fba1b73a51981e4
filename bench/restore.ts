import { cp, readdir } from "node:fs/promises";
import { join } from "node:path";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { COUNT, option } from "../src/tools/bench/harness/options.ts";
import type { Setup, Shop } from "./archive/shop-process.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";

await runScript({
  name: "restore",
  summary: "the CPU time from an empty directory until three peers have an archive's state; needs Linux",
  options: {
    baseline: folderOption("another checkout with a build, which writes the archive and is measured too"),
    orders: option(COUNT, "how many are in the base", "20000", "500"),
    writes: option(COUNT, "how many follow the base", "25000", "500"),
    runs: ROUNDS,
  },
  async run(context, { baseline, orders, writes, runs }) {
    await compile(context.folder, ["archive/shop-process.ts"]);
    const builds = { "this build": BUILD, ...(baseline && { baseline: await buildOf(baseline) }) };
    const startShop = (path: string, directory: string) => {
      const setup: Setup = { series: "flotilla", path, directory, orders, textBytes: 0, env: {} };
      const program = join(context.folder, "shop-process.mjs");
      return forkSubject<Shop>(program, setup, { execArgv: [], signal: context.signal });
    };

    context.progress(`storing ${orders} orders, and ${writes} writes after a base`);
    const original = join(context.folder, "archive");
    await using writer = await startShop(builds.baseline ?? BUILD, join(context.folder, "writer"));
    await writer.open({});
    await writer.fill();
    await writer.stop();
    await writer.open({ archive: { url: original } });
    await writer.archived();
    await writer.write(writes);
    await writer.archived();
    await writer.stop();
    if ((await readdir(join(original, "bases"))).length > 1)
      throw new Error(`${writes} writes have caused another base`);

    async function measure(path: string, isSeparate: boolean) {
      await using folder = await subfolder(context);
      const [url, directory] = [join(folder.path, "archive"), join(folder.path, "data")];
      await cp(original, url, { recursive: true });
      const began = performance.now();
      let cpuSeconds = 0;
      if (isSeparate) {
        await using command = await startShop(path, directory);
        await command.takeOver(url);
        cpuSeconds += await command.cpuSeconds();
      }
      await using shop = await startShop(path, directory);
      await shop.open({ archive: { url, restore: !isSeparate } });
      await shop.upToDate();
      cpuSeconds += await shop.cpuSeconds();
      const seconds = (performance.now() - began) / 1_000;
      await shop.check(await writer.anyId());
      return { figures: { "CPU seconds": cpuSeconds, seconds } };
    }

    for (const how of ["restore: true", "restore, then a start"]) {
      const contestants = Object.entries(builds).map(([series, path]) => ({
        series,
        run: () => measure(path, how !== "restore: true"),
      }));
      await compareWithFirst(context, { parameters: { how, orders, writes }, runs }, contestants);
    }
  },
});
