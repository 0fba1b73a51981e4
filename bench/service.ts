import { join } from "node:path";
import { subfolder } from "../src/cli/bench/harness/folder.ts";
import { integer, option, someOf } from "../src/cli/bench/harness/options.ts";
import { BUILD } from "./build.ts";
import { compile } from "./compile.ts";
import { compareWithFirst, folderOption, PROFILE, runScript, SCRIPT_TIMES } from "./script.ts";
import { LOADS } from "./service/service.ts";
import type { ServiceSubject, Setup } from "./service/service-process.ts";
import { forkSubject } from "./subject.ts";

await runScript({
  name: "service",
  summary: "a service for orders beside SQLite, each run in a fresh process; needs Linux and a build",
  options: {
    rivals: folderOption("where `npm install better-sqlite3@12` was run"),
    before: folderOption("a checkout with an earlier build"),
    loads: option(someOf(Object.keys(LOADS) as (keyof typeof LOADS)[]), "the requests", "mix,view"),
    orders: option(integer(), "how many are stored at first", "100000", "1000"),
    outstanding: option(integer(), "how many requests are in flight", "64"),
    ...SCRIPT_TIMES,
    warmUpSeconds: { ...SCRIPT_TIMES.warmUpSeconds, default: "20" },
    seconds: { ...SCRIPT_TIMES.seconds, default: "10" },
    profile: PROFILE,
  },
  async run(context, { rivals, before, loads, orders, runs, profile, ...loop }) {
    const { folder, signal } = context;
    await compile(folder, ["service/service-process.ts"]);
    const paths = Object.entries({
      flotilla: BUILD,
      ...(before && { before: join(before, "dist/index.js") }),
      ...(rivals && { sqlite: join(rivals, "node_modules/better-sqlite3") }),
    });
    for (const load of loads) {
      const contestants = paths.map(([series, path]) => ({
        series,
        async run() {
          await using data = await subfolder(context);
          const setup: Setup = { series, path, directory: data.path, orders };
          const program = join(folder, "service-process.mjs");
          await using service = await forkSubject<ServiceSubject>(program, setup, { execArgv: profile, signal });
          return { figures: await service.run({ load, ...loop }) };
        },
      }));
      await compareWithFirst(
        context,
        { parameters: { load, orders, outstanding: loop.outstanding }, runs },
        contestants,
      );
    }
  },
});
