import { forEachIndex } from "../src/tools/bench/harness/clients.ts";
import { snapshotAll } from "../src/tools/bench/harness/cluster.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { LONG_TIMEOUT, puts } from "../src/tools/bench/harness/key-value.ts";
import { cpuSecondsOf, timed } from "../src/tools/bench/harness/meter.ts";
import { COUNT, option } from "../src/tools/bench/harness/options.ts";
import { measure } from "../src/tools/bench/harness/rounds.ts";
import { loadBuild } from "./helpers/build.ts";
import { BUILD } from "./helpers/measured.mjs";
import { runScript } from "./helpers/script.ts";
import { scrubOrThrow } from "./helpers/scrub-pass.ts";

/** The default pause between passes. */
const EVERY_SECONDS = 3_600;
const NOTE =
  "The CPU time is that of all threads, and of the processes that read the stores. The share is at the default pause between passes.";

await runScript({
  name: "scrub",
  summary: "what one pass of scrubbing costs; needs Linux",
  options: { keys: option(COUNT, "keys with values of 256 bytes", "200000", "2000") },
  async run(context, { keys }) {
    const { Supervisor, durableKeyValueMap } = await loadBuild(BUILD);
    const cpuSeconds = () => cpuSecondsOf([process.pid], { withChildren: true });
    for (const [series, machine] of Object.entries({ map: undefined, "durable map": durableKeyValueMap })) {
      await measure(context, { series, parameters: { keys }, notes: [NOTE], runs: 1 }, async () => {
        await using folder = await subfolder(context);
        await using supervisor = await Supervisor.start({ machine, snapshotEvery: 0, directory: folder.path });
        const put = puts(supervisor.session(), 256, { keys, options: LONG_TIMEOUT });
        await forEachIndex(keys, 2_000, put);
        await snapshotAll(supervisor.peers);
        const before = cpuSeconds();
        const seconds = (await timed(() => scrubOrThrow(supervisor))) / 1_000;
        const cpu = cpuSeconds() - before;
        return { figures: { seconds, "CPU s": cpu, "% of a core": (100 * cpu) / (EVERY_SECONDS + seconds) } };
      });
    }
  },
});
