import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { SupervisorOptions } from "../../cluster/options/supervisor-options.ts";
import { isSource, ownModule } from "../../home.ts";
import { performance } from "../../timers.ts";
import { defineBench, type RunContext } from "./harness/bench.ts";
import type { Sample } from "./harness/figures.ts";
import { subfolder } from "./harness/folder.ts";
import { DURABILITIES, PEERS, RUNS } from "./harness/options.ts";
import { startProcess } from "./harness/process.ts";
import { repeat } from "./harness/rounds.ts";

/** How long a program may run before it is killed. */
const MAX_PROGRAM_MS = 60_000;
const NOTE =
  "Times count from the start of Node until the program has the result of its first command. The stores in a used directory are verified first. When flotilla runs from its source, all threads strip its types, so only figures of the built package are typical.";

export const start = defineBench({
  name: "start",
  summary: "the time from the start of a program to its first commit",
  options: { peers: PEERS, durability: DURABILITIES, runs: { ...RUNS, default: "10", quick: "2" } },
  async run(context, { peers, durability: durabilities, runs }) {
    for (const durability of durabilities) {
      const all = await repeat(context, { parameters: { peers, durability }, runs }, async () => {
        await using folder = await subfolder(context);
        const program = join(folder.path, "program.mjs");
        await writeFile(
          program,
          programOf({ peers, durability, routing: context.routing, directory: join(folder.path, "data") }),
        );
        return { new: await firstCommit(context, program), used: await firstCommit(context, program) };
      });
      for (const directory of ["new", "used"] as const) {
        const parameters = { package: isSource ? "source" : "built", directory, peers, durability };
        const samples = all.map((run) => run[directory]);
        context.report({ parameters, notes: [NOTE] }, samples);
      }
    }
  },
});

/** The source of a program that starts a cluster, commits one command, and then prints a word. */
function programOf(options: SupervisorOptions): string {
  return `
const { Supervisor } = await import(${JSON.stringify(ownModule("index").href)});
const supervisor = await Supervisor.start(${JSON.stringify(options)});
await supervisor.propose({ op: "put", key: "key", value: "value" });
process.stdout.write("committed");
await supervisor.stop();
`;
}

/** Runs a program to completion, and measures the time until its first output. */
async function firstCommit({ signal }: RunContext, program: string): Promise<Sample> {
  const from = performance.now();
  let committedMs: number | undefined;
  const onStdout = () => {
    committedMs ??= performance.now() - from;
  };
  const output = await startProcess(process.execPath, [program], { onStdout }).finish(signal, MAX_PROGRAM_MS);
  if (committedMs === undefined) throw new Error(`the program exited without committing: ${output}`);
  return { figures: { "first commit ms": committedMs } };
}
