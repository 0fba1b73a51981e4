import { existsSync } from "node:fs";
import { join } from "node:path";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { option, someOf } from "../src/tools/bench/harness/options.ts";
import { UsageError } from "../src/tools/text/usage-error.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, PROFILE, runScript, SCRIPT_TIMES } from "./helpers/script.ts";
import { CASES } from "./objects/cases.ts";
import { CONTESTANTS, type ContestantName } from "./objects/subject.ts";
import { createTrial } from "./objects/trial.ts";

await runScript({
  name: "objects",
  summary: "the speed and size of replicated objects, each run in a fresh process",
  positionals: `[cases...]

Cases: ${Object.keys(CASES).join(", ")}.
\`stock\` selects all that begin with \`stock-\`. \`hosts\` and \`killed-host\` need etcd in the PATH.

Contestants:
  direct   this checkout's build, with the class
  url      the same, with the URL of the class's module
  before   an earlier build, with the URL
  sqlite   one copy, with group commit
  workerd  Durable Objects, one copy`,
  options: {
    contestants: option(someOf(CONTESTANTS), "who runs the cases", CONTESTANTS.join()),
    before: folderOption("a checkout with an earlier build"),
    rivals: folderOption("where `npm install better-sqlite3 workerd` was run"),
    ...SCRIPT_TIMES,
    profile: PROFILE,
  },
  async run(context, { contestants: names, before, rivals, runs, profile, ...times }) {
    const cases = selectCases(context.positionals);
    const places: Record<ContestantName, [path: string | undefined, advice?: string]> = {
      direct: [BUILD],
      url: [BUILD],
      before: [before && (await buildOf(before)), "--before must name a built checkout"],
      sqlite: [
        rivals && join(rivals, "node_modules/better-sqlite3"),
        "--rivals must name a folder with better-sqlite3",
      ],
      workerd: [rivals && join(rivals, "node_modules/workerd"), "--rivals must name a folder with workerd"],
    };
    const installed = names.flatMap((name) => {
      const [path, advice] = places[name];
      if (path !== undefined && existsSync(path)) return { name, path };
      context.skip(`${name}: ${advice}`);
      return [];
    });
    await compile(context.folder, ["objects/subject-process.ts", "objects/workerd/worker.ts", "objects/classes/*.ts"]);
    const common = { ...times, compiled: context.folder, execArgv: profile, signal: context.signal };
    for (const [name, { contestants: able, skipped, run }] of cases) {
      if (skipped !== undefined) {
        context.skip(`${name}: ${skipped}`);
        continue;
      }
      const contestants = installed
        .filter((contestant) => able.includes(contestant.name))
        .map((contestant) => ({
          series: contestant.name,
          async run() {
            await using data = await subfolder(context);
            return { figures: await run(createTrial({ ...common, contestant, directory: data.path })) };
          },
        }));
      await compareWithFirst(context, { parameters: { case: name }, runs }, contestants);
    }
  },
});

/** The cases that the words select, or all if there are no words. @throws UsageError */
function selectCases(words: readonly string[]) {
  const names = Object.keys(CASES);
  const matches = (name: string, word: string) => name === word || name.startsWith(`${word}-`);
  const unknown = words.find((word) => !names.some((name) => matches(name, word)));
  if (unknown !== undefined) throw new UsageError(`there is no case "${unknown}"; there are ${names.join(", ")}`);
  return Object.entries(CASES).filter(([name]) => words.length === 0 || words.some((word) => matches(name, word)));
}
