import { join } from "node:path";
import { COUNT, COUNT_OR_ZERO, listOf, option, someOf } from "../src/tools/bench/harness/options.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { App, Setup } from "./takeover/app-process.ts";

const WARM_UP_MS = 500;
const NOTE = "The pause is the longest call of an attached process, which writes one object at a time and takes over.";

await runScript({
  name: "takeover",
  summary: "how long calls pause when the owner of a directory ends",
  options: {
    objects: option(listOf(COUNT), "how many objects of 1 KB are stored", "1000,200000", "100,1000"),
    changes: option(COUNT_OR_ZERO, "scattered writes just before the end, which fill the stores' buffers", "0"),
    ends: option(someOf(["stop", "kill"]), "how the owner ends", "stop,kill"),
    checkout: folderOption("another built checkout to measure, instead of this one"),
    runs: { ...ROUNDS, default: "5" },
  },
  async run(context, { objects: sizes, changes, ends, checkout, runs }) {
    await compile(context.folder, ["takeover/app-process.ts"]);
    const build = checkout === undefined ? BUILD : await buildOf(checkout);
    const start = (objects: number) => {
      const setup: Setup = { build, directory: join(context.folder, `${objects}`), objects, attach: true };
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
          await using owner = await start(objects);
          await using next = await start(objects);
          await owner.change(changes);
          await next.begin(WARM_UP_MS);
          if (end === "kill") owner.kill();
          else await owner[Symbol.asyncDispose]();
          return { figures: { "pause ms": await next.longestCallMs() } };
        },
      }));
      await compareWithFirst(context, { parameters: { end, changes }, notes: [NOTE], runs }, contestants);
    }
  },
});
