import type { Supervisor } from "../../actors/app/supervisor.ts";
import { defineBench, type RunContext } from "./harness/bench.ts";
import type { MakeCall } from "./harness/clients.ts";
import { CONDITION_OPTIONS, conditionsOf, notesOnReads, rowUnder } from "./harness/conditions.ts";
import { isolated } from "./harness/isolated.ts";
import { fill, KEYS, keyOf, puts } from "./harness/key-value.ts";
import { type Load, runLoad, sampleOf } from "./harness/load.ts";
import type { LoopTimes } from "./harness/loops.ts";
import {
  BYTES,
  CLIENT_COUNT,
  combinations,
  DURABILITY,
  listOf,
  option,
  PEER_COUNTS,
  someOf,
  TIMES,
} from "./harness/options.ts";
import { sweep } from "./harness/rounds.ts";
import type { PutLoad } from "./throughput/put-load.ts";

const WAYS = ["leader", "followers", "lease", "local", "mixed"] as const;
/** In the mixed load, how many reads there are for each command. */
const READS_PER_WRITE = 9;
const NOTE =
  'A peer answers every read, and none comes from the cache of KvClient. "reads a round": how many linearizable reads were served by one round of messages that confirms the leader. Heartbeats count as rounds too. There are no commands, except in "mixed", where one call in ten is one.';

export const reads = defineBench({
  name: "reads",
  summary: "reads a second in a closed loop, for every way to read, and mixed with commands 9:1",
  options: {
    ways: option(someOf(WAYS), "ways to read", WAYS.join()),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients, each with one read", "1,64,1000"),
    peers: PEER_COUNTS,
    bytes: BYTES,
    durability: { ...DURABILITY, help: "durability of the commands in the mixed load: disk or process" },
    ...CONDITION_OPTIONS,
    ...TIMES,
  },
  async run(context, { ways, outstanding, peers, bytes, durability, runs, seconds, warmUp, ...values }, specified) {
    if (ways.includes("followers") && peers.includes(1)) context.skip("followers: one peer has none");
    const rows = combinations({ way: ways, outstanding, peers, conditions: conditionsOf(values, specified) })
      .filter(({ way, peers }) => way !== "followers" || peers > 1)
      .map(({ conditions, ...varied }) =>
        rowUnder(conditions, {
          parameters: { ...varied, bytes, durability },
          notes: [NOTE, ...notesOnReads(conditions)],
        }),
      );
    await sweep(context, rows, runs, (row) =>
      isolated(context, "reads", runReads, row.parameters, { seconds, warmUp }),
    );
  },
});

/** @public Imported by name in the process that `isolated` starts. */
export async function runReads(context: RunContext, row: PutLoad & { way: (typeof WAYS)[number] }, times: LoopTimes) {
  const { way, outstanding, peers, bytes, durability } = row;
  const load: Load = {
    cluster: { peers, durability },
    conditions: row,
    async prepare({ supervisor }) {
      await fill(context, supervisor, { keys: KEYS, bytes });
      return (await readCalls(supervisor, bytes))[way];
    },
    counter: async ({ supervisor }) => (await supervisor.counters()).byType.AppendEntries,
  };
  const run = await runLoad(context, load, { ...times, outstanding });
  // Only then are all AppendEntries sent to confirm leadership, so that counting them gives the number of rounds.
  const hasRounds = way === "leader" || way === "followers";
  const rounds = run.counted / Math.max(1, peers - 1);
  const names = { rate: way === "mixed" ? "calls/s" : "reads/s", call: "a call" };
  return sampleOf(run, { "reads a round": hasRounds ? run.done / rounds : undefined }, names);
}

/** The call for each way to read. */
export async function readCalls(
  supervisor: Supervisor,
  bytes: number,
): Promise<Record<(typeof WAYS)[number], MakeCall>> {
  const { peers } = supervisor;
  const leader = await supervisor.leader();
  const followers = peers.filter(({ id }) => id !== leader.id);
  const get = (count: number) => ({ op: "get", key: keyOf(count) });
  const put = puts(supervisor, bytes);
  const read: MakeCall = (count) => leader.query(get(count));
  return {
    leader: read,
    followers: (count, client) => (followers[client % followers.length] ?? leader).query(get(count)),
    lease: (count) => supervisor.query(get(count), { consistency: "lease" }),
    local: (count, client) => (peers[client % peers.length] ?? leader).query(get(count), { consistency: "local" }),
    mixed: (count, client) => (count % (READS_PER_WRITE + 1) === 0 ? put : read)(count, client),
  };
}
