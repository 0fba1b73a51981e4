import { join } from "node:path";
import { CannotRun } from "../src/tools/bench/harness/bench.ts";
import type { ClosedLoop } from "../src/tools/bench/harness/loops.ts";
import { COUNT, COUNT_OR_ZERO, listOf, option, someOf } from "../src/tools/bench/harness/options.ts";
import { findProgram } from "../src/tools/bench/harness/process.ts";
import { hasMinio, startMinio } from "../test/cluster/archive/fixtures/minio.ts";
import { measureRecovery } from "./archive/recovery.ts";
import { type Lab, newArchive, startSite } from "./archive/site.ts";
import { measureTraffic } from "./archive/traffic.ts";
import { compile } from "./helpers/compile.ts";
import { compareWithFirst, folderOption, runScript, SCRIPT_TIMES } from "./helpers/script.ts";

await runScript({
  name: "archive",
  summary: "what the service's archive costs, beside SQLite with Litestream; needs minio and litestream",
  options: {
    rivals: folderOption("where `npm install better-sqlite3` was run"),
    parts: option(someOf(["traffic", "rate", "recovery"]), "what is measured", "traffic,rate,recovery"),
    orders: option(COUNT, "traffic and rate: how many are stored at first", "20000", "1000"),
    writeSeconds: option(COUNT, "traffic: how long the service writes; the default includes a base", "360", "5"),
    idleSeconds: option(COUNT, "traffic: how long it is idle afterwards", "130", "3"),
    outstanding: option(COUNT, "rate: how many requests are in flight", "64"),
    ...SCRIPT_TIMES,
    warmUp: { ...SCRIPT_TIMES.warmUp, default: "10" },
    seconds: { ...SCRIPT_TIMES.seconds, default: "20" },
    megabytes: option(listOf(COUNT), "recovery: the sizes of the state", "10,1000", "1"),
    textBytes: option(COUNT_OR_ZERO, "random text in each line of an order, for a large state of fewer orders", "0"),
  },
  async run(context, { rivals, parts, orders, writeSeconds, idleSeconds, megabytes, textBytes, runs, ...loop }) {
    if (!hasMinio) throw new CannotRun("minio is not on the PATH");
    const hasRival = rivals !== undefined && findProgram("litestream") !== undefined;
    if (!hasRival) context.skip("Litestream needs --rivals, and litestream on the PATH");
    await compile(context.folder, ["archive/shop-process.ts"]);
    await using minio = await startMinio(context.folder);
    Object.assign(process.env, minio.env);
    const lab: Lab = {
      ...context,
      minio,
      textBytes,
      sqlite: hasRival ? join(rivals, "node_modules/better-sqlite3") : undefined,
    };
    if (parts.includes("traffic")) await measureTraffic(lab, { orders, writeSeconds, idleSeconds });
    if (parts.includes("rate")) await measureRate(lab, orders, runs, loop);
    if (parts.includes("recovery")) for (const size of megabytes) await measureRecovery(lab, size, runs);
  },
});

/** The service's mix of requests, with an archive and without. MinIO runs on the same cores. */
function measureRate(lab: Lab, orders: number, runs: number, loop: ClosedLoop): Promise<void> {
  const contestants = [true, false].map((hasArchive) => ({
    series: hasArchive ? "with an archive" : "without",
    async run() {
      await using site = await startSite(lab, "flotilla", orders);
      await site.shop.open(hasArchive ? { archive: { url: newArchive(lab) } } : {});
      await site.shop.fill();
      if (hasArchive) await site.shop.archived();
      const figures = await site.shop.measure(loop);
      // An archive that falls behind would only put off its cost.
      const ended = performance.now();
      if (hasArchive) await site.shop.archived();
      return { figures: { ...figures, ...(hasArchive && { "ms to catch up": performance.now() - ended }) } };
    },
  }));
  return compareWithFirst(lab, { parameters: { part: "rate", orders }, runs }, contestants);
}
