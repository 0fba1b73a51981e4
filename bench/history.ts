import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import type { BenchContext } from "../src/tools/bench/harness/bench.ts";
import type { Sample } from "../src/tools/bench/harness/figures.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { CLIENT_COUNT, listOf, option } from "../src/tools/bench/harness/options.ts";
import { integer } from "../src/tools/text/parsers.ts";
import { buildOf } from "./helpers/checkouts.mjs";
import { compile } from "./helpers/compile.ts";
import { BUILD } from "./helpers/measured.mjs";
import { compareWithFirst, folderOption, PROFILE, runScript, SCRIPT_TIMES } from "./helpers/script.ts";
import { forkSubject, startEach } from "./helpers/subject.ts";
import type { Setup } from "./history/accounts.ts";
import type { AccountsSubject } from "./history/accounts-process.ts";

type Contestant = Pick<Setup, "engine" | "path" | "recorded"> & { readonly series: string };
type Subject = Contestant & AccountsSubject;

const FEW_OBJECTS = 100;
const COPIES = { flotilla: 3, sqlite: 1 };
const PLAIN: Contestant = { series: "no history", engine: "flotilla", path: BUILD };
const RECORDED: Contestant = { ...PLAIN, series: "history", recorded: "accounts" };

await runScript({
  name: "history",
  summary: "the cost of the history of objects, beside SQLite with an audit trigger",
  options: {
    rivals: folderOption("where `npm install better-sqlite3` was run"),
    before: folderOption("a checkout with an earlier build; compares only classes without history"),
    objects: option(listOf(integer(FEW_OBJECTS, 1e12)), "numbers of accounts", "10000,500000"),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of calls in flight", "1,64"),
    ...SCRIPT_TIMES,
    profile: PROFILE,
  },
  async run(context, { rivals, before, runs, seconds, warmUp, profile, ...sizes }) {
    await compile(context.folder, ["history/accounts-process.ts"]);
    const program = join(context.folder, "accounts-process.mjs");
    const compareAll = async (
      parameters: Record<string, number | string>,
      subjects: readonly Subject[],
      load: (subject: Subject, seconds: number) => Promise<Sample["figures"]>,
    ) => {
      for (const subject of subjects) await load(subject, warmUp);
      const contestants = subjects.map((subject) => ({
        series: subject.series,
        run: async () => ({ figures: await load(subject, seconds) }),
      }));
      await compareWithFirst(context, { parameters, runs }, contestants);
    };
    for (const objects of sizes.objects) {
      await using folder = await subfolder(context);
      const start = async (contestant: Contestant, count = objects) => {
        context.progress(`${contestant.series}: creating ${count} accounts`);
        const setup: Setup = { ...contestant, objects: count, directory: await mkdtemp(join(folder.path, "data-")) };
        const options = { execArgv: profile, signal: context.signal };
        return { ...contestant, ...(await forkSubject<AccountsSubject>(program, setup, options)) };
      };
      await using subjects = await startEach(contestantsFor(rivals, before && (await buildOf(before))), (contestant) =>
        start(contestant),
      );
      for (const outstanding of sizes.outstanding) {
        const load = `deposits, ${outstanding} outstanding`;
        await compareAll({ objects, load }, subjects, ({ deposits }, seconds) => deposits({ outstanding, seconds }));
      }
      if (before !== undefined) continue;
      await reportSizes(context, objects, subjects);
      await using few = await start({ ...RECORDED, series: `history of ${FEW_OBJECTS} accounts` }, FEW_OBJECTS);
      const readers = [...subjects.filter(({ recorded }) => recorded), few];
      await compareAll({ objects, load: "100 entries" }, readers, ({ reads }, seconds) => reads({ seconds }));
    }
  },
});

/** @param before the entry point of an earlier build. */
function contestantsFor(rivals: string | undefined, before: string | undefined): Contestant[] {
  if (before !== undefined) {
    const earlier = { ...PLAIN, series: "before", path: before };
    return [earlier, PLAIN, { ...PLAIN, series: "beside a history", recorded: "others" }];
  }
  if (rivals === undefined) return [RECORDED, PLAIN];
  const sqlite: Contestant = { series: "sqlite", engine: "sqlite", path: join(rivals, "node_modules/better-sqlite3") };
  return [RECORDED, PLAIN, { ...sqlite, series: "sqlite with audit", recorded: "accounts" }, sqlite];
}

/** The entries take the space by which a directory exceeds that of the same engine without history. */
async function reportSizes(context: BenchContext, objects: number, subjects: readonly Subject[]): Promise<void> {
  const plainMb = new Map<Setup["engine"], number>();
  for (const { engine, recorded, size } of subjects) if (!recorded) plainMb.set(engine, (await size()).mb);
  for (const { series, engine, recorded, size } of subjects) {
    const { changes, mb } = await size();
    const bytes = ((mb - (plainMb.get(engine) as number)) * 1e6) / changes;
    const ofEntries = recorded && { entries: changes, "bytes an entry": bytes, "in one copy": bytes / COPIES[engine] };
    context.report({ parameters: { objects, load: "disk" }, series }, [{ figures: { "disk MB": mb, ...ofEntries } }]);
  }
}
