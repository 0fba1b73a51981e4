import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";

/*
 * Runs seeds with the simulator in a copy of the source until a check fails, and prints the result as JSON.
 *
 *     node test/mutants/play.ts <folder> <first seed> <last seed> <milliseconds> [--quiesce] [<module in the folder>]
 */
const { values, positionals } = parseArgs({ options: { quiesce: { type: "boolean" } }, allowPositionals: true });
const [folder = "", first = "1", last = "1", forMs = "10000", file] = positionals;
const urlOf = (path: string) => pathToFileURL(join(folder, path)).href;
const load = async <Module>(path: string): Promise<Module> => await import(urlOf(path));

const { loadSimulated } = await load<typeof import("../../src/tools/testing/simulator/worker.ts")>(
  "src/tools/testing/simulator/worker.ts",
);
const { drawPlan } = await load<typeof import("../../src/tools/testing/simulator/plan.ts")>(
  "src/tools/testing/simulator/plan.ts",
);
const { runPlan } = await load<typeof import("../../src/tools/testing/simulator/run.ts")>(
  "src/tools/testing/simulator/run.ts",
);

const simulated = await loadSimulated({ module: file === undefined ? undefined : urlOf(file) });
let found: { seeds: number; check: string; message: string } | undefined;
for (let seed = Number(first); seed <= Number(last) && found === undefined; seed++) {
  const { violation } = await runPlan(
    drawPlan(seed, { forMs: Number(forMs), mayChange: file === undefined, quiesce: values.quiesce }),
    simulated,
  );
  if (violation !== undefined) found = { ...violation, seeds: seed - Number(first) + 1 };
}
process.stdout.write(`${JSON.stringify(found ?? null)}\n`);
