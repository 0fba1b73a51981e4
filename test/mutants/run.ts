import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";
import { MUTANTS } from "./mutants.ts";
import { type Mutated, mutate } from "./mutate.ts";
import { compileErrors, OBJECT_FIXTURES, plant, readSources } from "./plant.ts";

/*
 * Plants known bugs, one at a time, and shows how many seeds the simulator needs to find each. Some bugs need a rare
 * order of events, so one that is not found is retried with runs four times as long. Exits with code 1 if
 * the simulator does not find it then either.
 *
 *     node test/mutants/run.ts [--seeds 2000] [--for 10000] [--at-once 2] [--only <pattern of names>]
 */
const { values: args } = parseArgs({
  options: {
    seeds: { type: "string", default: "2000" },
    first: { type: "string", default: "1" },
    for: { type: "string", default: "10000" },
    "at-once": { type: "string", default: "2" },
    only: { type: "string", default: "" },
  },
});
/** How many times longer the runs of the second try are. */
const LONGER = 4;
const run = promisify(execFile);
const PLAY = fileURLToPath(new URL("play.ts", import.meta.url));
const TSX = import.meta.resolve("tsx");

interface Found {
  readonly seeds: number;
  readonly check: string;
  readonly message: string;
}

async function play(mutant: Mutated & { readonly name: string }, at: number, forMs: number): Promise<Found | null> {
  const folder = join(temporary, String(at));
  plant([mutant], folder);
  const last = Number(args.first) + Number(args.seeds) - 1;
  const fixture = OBJECT_FIXTURES[mutant.name.split(":")[0] ?? ""];
  const { stdout } = await run(process.execPath, [
    "--import",
    TSX,
    PLAY,
    folder,
    args.first,
    String(last),
    String(forMs),
    ...(/^(quiescence|deferral):/.test(mutant.name) ? ["--quiesce"] : []),
    ...(fixture === undefined ? [] : [fixture]),
  ]);
  rmSync(folder, { recursive: true });
  return JSON.parse(stdout) as Found | null;
}

const sources = readSources();
const mutants = MUTANTS.filter(({ name }) => new RegExp(args.only).test(name)).map((mutant) => ({
  name: mutant.name,
  ...mutate(mutant, sources),
}));
if (mutants.length === 0) throw new Error(`no mutant's name matches ${args.only}`);
const errors = compileErrors(mutants).flatMap((lines, at) => lines.map((line) => `"${mutants[at]?.name}": ${line}`));
if (errors.length > 0) throw new Error(`some mutants do not compile:\n${errors.join("\n")}`);

const temporary = mkdtempSync(join(tmpdir(), "flotilla-mutants-"));
const seeds: number[] = [];
let survivors = 0;
try {
  const waiting = [...mutants.entries()];
  const work = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const [at, mutant] = next;
      const find = async () =>
        (await play(mutant, at, Number(args.for))) ?? (await play(mutant, at, LONGER * Number(args.for)));
      const found = await find().catch((error: unknown) => {
        console.error(`"${mutant.name}" could not be run: ${String(error).slice(0, 1_000)}`);
        return null;
      });
      if (found === null) survivors++;
      else seeds.push(found.seeds);
      const outcome = found === null ? "SURVIVES" : `${String(found.seeds).padStart(4)}  ${found.check}`;
      console.log(`${mutant.name.padEnd(76)} ${outcome}`);
    }
  };
  await Promise.all(Array.from({ length: Number(args["at-once"]) }, work));
} finally {
  rmSync(temporary, { recursive: true, force: true });
}
seeds.sort((one, other) => one - other);
console.log(
  `\n${seeds.length} of ${seeds.length + survivors} found; median ${seeds[seeds.length >>> 1] ?? "-"} seeds of ${args.for} ms (or of ${LONGER} times that), most ${seeds.at(-1) ?? "-"}`,
);
process.exitCode = survivors > 0 ? 1 : 0;
