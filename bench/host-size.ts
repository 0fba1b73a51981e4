import { measure } from "../src/tools/bench/harness/rounds.ts";
import { integer, parseFlag } from "../src/tools/text/parsers.ts";
import { EtcdServers } from "../test/services/hosts/etcd-servers.ts";
import { BUILD } from "./helpers/measured.mjs";
import { runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { Host, Setup } from "./host-size/host-process.ts";

const PROGRAM = new URL("host-size/host-process.ts", import.meta.url);

await runScript({
  name: "host-size",
  summary: "what the number of objects costs a host; needs etcd in the PATH",
  positionals: "[objects...]",
  options: {},
  async run(context) {
    const sizes = context.positionals.map((text) => parseFlag("objects", text, integer(0, 1e9)));
    await using servers = await EtcdServers.start(1);
    for (const objects of sizes.length > 0 ? sizes : [1_000, 100_000]) {
      const setup: Setup = { build: BUILD, etcd: { hosts: servers.hosts, prefix: `${objects}/` } };
      const start = () => forkSubject<Host>(PROGRAM, setup, context);
      await measure(context, { parameters: { objects }, runs: 1 }, async () => {
        {
          await using filler = await start();
          await filler.fill(objects);
        }
        await using fresh = await start();
        return { figures: await fresh.measure() };
      });
    }
  },
});
