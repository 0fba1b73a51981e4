import { join } from "node:path";
import { COUNT, listOf, option, someOf } from "../src/tools/bench/harness/options.ts";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { App, Setup } from "./takeover/app-process.ts";

const NOTE = "A restart is timed in a new process, from the call of open until the first write has resolved.";

await runScript({
  name: "restart",
  summary: "how long an app takes to restart, over the size of its data",
  options: {
    objects: option(listOf(COUNT), "how many objects of 1 KB are stored", "1000,300000", "100,1000"),
    ends: option(someOf(["stop", "kill"]), "how the previous process ends", "stop,kill"),
    runs: { ...ROUNDS, default: "7" },
  },
  async run(context, { objects: sizes, ends, runs }) {
    await compile(context.folder, ["takeover/app-process.ts"]);
    const start = (objects: number) => {
      const setup: Setup = { build: BUILD, directory: join(context.folder, `${objects}`), objects, attach: false };
      return forkSubject<App>(join(context.folder, "app-process.mjs"), setup, { execArgv: [], signal: context.signal });
    };
    for (const objects of sizes) {
      context.progress(`storing ${objects} objects`);
      await using filler = await start(objects);
      await filler.fill();
    }
    for (const end of ends) {
      const contestants = sizes.map((objects) => ({
        series: `${objects} objects`,
        async run() {
          if (end === "kill") {
            await using previous = await start(objects);
            await previous.change(1);
            previous.kill();
          }
          await using app = await start(objects);
          return { figures: { "restart ms": await app.firstWriteMs() } };
        },
      }));
      await compareWithFirst(context, { parameters: { end }, notes: [NOTE], runs }, contestants);
    }
  },
});
