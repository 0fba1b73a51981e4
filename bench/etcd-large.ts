import { setTimeout as sleep } from "node:timers/promises";
import { COUNT, option, someOf } from "../src/tools/bench/harness/options.ts";
import { integer } from "../src/tools/text/parsers.ts";
import { fill, type Row, rowsOf } from "./etcd-large/rows.ts";
import { Server } from "./etcd-large/server.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { PACKAGE } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, ROUNDS, runScript } from "./helpers/script.ts";
import { startEach } from "./helpers/subject.ts";

const NAMES = rowsOf(1).map(({ name }) => name);
const NOTE =
  "The rates of small calls are limited by this client too; `flotilla bench versus` measures them with h2load. etcd's restart includes a random part of its election timeout, so those rows need more rounds.";

await runScript({
  name: "etcd-large",
  summary: "a large store beside the etcd in the PATH, one member each; needs Linux",
  options: {
    keys: option(COUNT, "keys of 1 KB in the store; with fewer, all rows shrink in proportion", "100000", "1000"),
    rows: option(someOf(NAMES), "what is measured", NAMES.join()),
    checkout: folderOption("another built checkout to measure, instead of this one"),
    before: folderOption("a checkout with an earlier build, as a baseline"),
    runs: ROUNDS,
    limit: option(integer(1, 1e6), "the seconds after which a run is abandoned", "60"),
  },
  async run(context, { keys, rows, checkout, before, runs, limit }) {
    for (const other of [checkout, before]) if (other !== undefined) await buildOf(other);
    const checkouts = Object.entries({ flotilla: checkout ?? PACKAGE, etcd: undefined, ...(before && { before }) });
    await using servers = await startEach(checkouts, ([name, path]) => Server.create(name, path, context.folder));
    const filled: Server[] = [];
    for (const server of servers) {
      context.progress(`filling ${server.name}`);
      await server.start();
      try {
        await fill(server.client, keys);
        filled.push(server);
      } catch (error) {
        context.fail(`${server.name} cannot be filled: ${error}`);
        await server.kill();
      }
    }
    for (const row of rowsOf(keys).filter(({ name }) => rows.includes(name))) {
      const contestants = filled.map((server) => ({ series: server.name, run: () => runRow(row, server, limit) }));
      await compareWithFirst(context, { parameters: { keys, row: row.label }, notes: [NOTE], runs }, contestants);
    }
  },
});

/** A server that fails is killed, so that it does not slow down the others. */
async function runRow(row: Row, server: Server, limitSeconds: number) {
  const limited = <Result>(work: Promise<Result>) => {
    const late = sleep(limitSeconds * 1_000, undefined, { ref: false });
    return Promise.race([work, late.then(() => Promise.reject(new Error(`over ${limitSeconds} s`)))]);
  };
  try {
    if (!server.isRunning) await limited(server.start("ends"));
    if (row.prepare !== undefined) await limited(row.prepare(server));
    return { figures: await limited(row.measure(server)) };
  } catch (error) {
    await server.kill();
    throw error;
  }
}
