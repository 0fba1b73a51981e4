import { UsageError } from "../text/usage-error.ts";
import { defineBench, type ProgressContext } from "./harness/bench.ts";
import { CONDITION_OPTIONS, conditionsOf, notesOnReads, rowUnder } from "./harness/conditions.ts";
import { isolated } from "./harness/isolated.ts";
import { checkSuccess, type Load, runLoad, sampleOf } from "./harness/load.ts";
import type { LoopTimes } from "./harness/loops.ts";
import { CLIENT_COUNT, combinations, DURABILITIES, listOf, option, PEER_COUNTS, TIMES } from "./harness/options.ts";
import { sweep } from "./harness/rounds.ts";
import { withOwnCalls } from "./own-machine/calls.ts";
import { loadWorkload, MODULE_OPTIONS, moduleFile, type OwnMachine, ownMachineOf } from "./own-machine/modules.ts";
import type { PutLoad } from "./throughput/put-load.ts";

type Calls = "commands" | "queries";

const NAMES = {
  commands: { rate: "commits/s", call: "a command" },
  queries: { rate: "reads/s", call: "a query" },
} as const;

export const ownMachine = defineBench({
  name: "machine",
  summary: "commands and queries a second of your own state machine; runs only with its module",
  options: {
    machine: option(moduleFile, "the module of the state machine"),
    ...MODULE_OPTIONS,
    peers: PEER_COUNTS,
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients, each with one call", "1,64,1000", "1,64"),
    durability: DURABILITIES,
    ...CONDITION_OPTIONS,
    ...TIMES,
  },
  async run(context, { machine, peers, durability, outstanding, runs, seconds, warmUp, ...values }, specified) {
    if (machine === undefined) throw new UsageError("--machine is missing, which names the state machine's module");
    const own = ownMachineOf(machine, values, specified);
    const workload = await loadWorkload(own);
    const kinds: Calls[] = workload.query === undefined ? ["commands"] : ["commands", "queries"];
    const lists = { calls: kinds, peers, durability, outstanding, conditions: conditionsOf(values, specified) };
    const rows = combinations(lists).map(({ conditions, ...parameters }) =>
      rowUnder(conditions, { parameters, notes: parameters.calls === "queries" ? notesOnReads(conditions) : [] }),
    );
    await sweep(context, rows, runs, ({ parameters }) =>
      isolated(context, "own-machine", runWorkload, own, parameters, { seconds, warmUp }),
    );
  },
});

type OwnLoad = Omit<PutLoad, "bytes"> & { readonly calls: Calls };

/** @public Imported by name in the process that `isolated` starts. */
export function runWorkload(context: ProgressContext, own: OwnMachine, row: OwnLoad, times: LoopTimes) {
  const { calls, peers, durability, outstanding } = row;
  return withOwnCalls(context, own, async (context, { machine, propose, query, fill }) => {
    const load: Load = {
      cluster: { peers, durability, machine },
      conditions: row,
      async prepare(cluster) {
        if (calls === "commands") return () => propose(cluster.supervisor);
        await fill(cluster);
        return () => query(cluster.supervisor);
      },
    };
    const run = await runLoad(context, load, { ...times, outstanding });
    checkSuccess(run, calls);
    return sampleOf(run, {}, NAMES[calls]);
  });
}
