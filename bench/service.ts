import { createRequire } from "node:module";
import { join } from "node:path";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { COUNT, listOf, option, someOf } from "../src/tools/bench/harness/options.ts";
import { integer } from "../src/tools/text/parsers.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, PROFILE, runScript, SCRIPT_TIMES } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import { POSTGRES_WRITES } from "./service/postgres.ts";
import { findPostgres, startPostgres } from "./service/postgres-server.ts";
import { LOADS } from "./service/service.ts";
import type { ServiceSubject, Setup } from "./service/service-process.ts";

const require = createRequire(import.meta.url);

await runScript({
  name: "service",
  summary: "a service for orders beside SQLite and PostgreSQL, each run in a fresh process; needs Linux",
  options: {
    rivals: folderOption("where `npm install better-sqlite3` was run"),
    before: folderOption("a checkout with an earlier build"),
    loads: option(someOf(Object.keys(LOADS) as (keyof typeof LOADS)[]), "the requests", "mix,view"),
    orders: option(COUNT, "how many are stored at first", "100000", "1000"),
    outstanding: option(listOf(COUNT), "how many requests are in flight", "1,64"),
    connections: option(integer(1, 90), "the size of PostgreSQL's pool", "16"),
    ...SCRIPT_TIMES,
    warmUp: { ...SCRIPT_TIMES.warmUp, default: "20" },
    seconds: { ...SCRIPT_TIMES.seconds, default: "10" },
    profile: PROFILE,
  },
  async run(context, { rivals, before, loads, orders, connections, runs, profile, outstanding: counts, ...times }) {
    const { folder, signal } = context;
    await compile(folder, ["service/service-process.ts"]);
    const postgres = findPostgres();
    if (postgres === undefined) context.skip("PostgreSQL is not installed; on Debian: apt-get install postgresql");
    const pg = require.resolve("pg");
    const paths = Object.entries({
      flotilla: BUILD,
      ...(before && { before: await buildOf(before) }),
      ...(rivals && { sqlite: join(rivals, "node_modules/better-sqlite3") }),
      ...(postgres && Object.fromEntries(Object.keys(POSTGRES_WRITES).map((series) => [series, pg]))),
    });
    for (const { load, outstanding } of loads.flatMap((load) => counts.map((outstanding) => ({ load, outstanding })))) {
      const contestants = paths.map(([series, path]) => ({
        series,
        async run() {
          await using data = await subfolder(context);
          await using server = postgres && path === pg ? await startPostgres(postgres, data.path, context) : undefined;
          const address = server && { host: server.host, pid: server.pid, connections };
          const setup: Setup = { series, path, directory: data.path, orders, postgres: address };
          const program = join(folder, "service-process.mjs");
          await using service = await forkSubject<ServiceSubject>(program, setup, { execArgv: profile, signal });
          return { figures: await service.run({ load, outstanding, ...times }) };
        },
      }));
      await compareWithFirst(context, { parameters: { load, orders, outstanding }, runs }, contestants);
    }
  },
});
