import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { COUNT, COUNT_OR_ZERO, option } from "../src/tools/bench/harness/options.ts";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, PROFILE, ROUNDS, runScript } from "./helpers/script.ts";
import { forkSubject } from "./helpers/subject.ts";
import type { Setup, TaskSubject } from "./tasks/queue-process.ts";

await runScript({
  name: "tasks",
  summary: "empty tasks beside BullMQ, each run in a fresh process; needs Linux",
  options: {
    rivals: folderOption("where `npm install bullmq@6.9.0 ioredis@6.2.0` was run; needs redis-server in the PATH"),
    tasks: option(COUNT, "how many a run enqueues and completes", "100000", "1000"),
    waiting: option(COUNT_OR_ZERO, "the backlog of the second case; 0 skips it", "1000000", "1000"),
    runs: ROUNDS,
    profile: PROFILE,
  },
  async run(context, { rivals, tasks, waiting, runs, profile }) {
    const { folder, signal } = context;
    await compile(folder, ["tasks/queue-process.ts"]);
    const paths = Object.entries({ flotilla: BUILD, ...(rivals && { bullmq: rivals }) });
    const use = async (setup: Setup, action: "fill" | "run", count: number) => {
      await using queue = await forkSubject<TaskSubject>(join(folder, "queue-process.mjs"), setup, {
        execArgv: profile,
        signal,
      });
      return { figures: await queue[action](count) };
    };
    const empty = paths.map(([series, path]) => ({
      series,
      async run() {
        await using data = await subfolder(context);
        return await use({ series, path, directory: data.path }, "run", tasks);
      },
    }));
    await compareWithFirst(context, { parameters: { tasks, waiting: 0 }, runs }, empty);
    if (waiting === 0) return;
    // A run leaves a backlog as long as it was, so each is filled once.
    const setups = paths.map(([series, path]) => ({ series, path, directory: join(folder, series) }));
    for (const setup of setups) {
      context.progress(`filling ${setup.series}`);
      await mkdir(setup.directory);
      context.report({ series: `${setup.series}, filling`, parameters: { tasks: waiting } }, [
        await use(setup, "fill", waiting),
      ]);
    }
    const filled = setups.map((setup) => ({ series: setup.series, run: () => use(setup, "run", tasks) }));
    await compareWithFirst(context, { parameters: { tasks, waiting }, runs }, filled);
  },
});
