import type { Peer } from "../../actors/app/peer-handle.ts";
import type { Supervisor } from "../../actors/app/supervisor.ts";
import { performance } from "../../timers.ts";
import { UsageError } from "../text/usage-error.ts";
import { defineBench, type ProgressContext, type RunContext } from "./harness/bench.ts";
import type { MakeCall } from "./harness/clients.ts";
import type { BenchCluster } from "./harness/cluster.ts";
import { CONDITION_OPTIONS, conditionsOf, notesOnReads, rowUnder } from "./harness/conditions.ts";
import { percentilesOf, type Sample } from "./harness/figures.ts";
import { isolated } from "./harness/isolated.ts";
import { fill, KEYS, keyOf, type MapKind, mapOptions, puts } from "./harness/key-value.ts";
import { Latencies } from "./harness/latencies.ts";
import { checkSuccess, type Load, runLoad, sampleOf } from "./harness/load.ts";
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
import { withOwnCalls } from "./own-machine/calls.ts";
import {
  ANY_MACHINE,
  loadWorkload,
  MODULE_OPTIONS,
  nameOf,
  type OwnMachine,
  ownMachineOf,
} from "./own-machine/modules.ts";
import type { PutLoad } from "./throughput/put-load.ts";

const WAYS = ["leader", "followers", "lease", "local", "mixed"] as const;
type Way = (typeof WAYS)[number];
/** In the mixed load, how many reads there are for each command. */
const READS_PER_WRITE = 9;
const NOTE =
  'A peer answers every read, and none comes from the cache of KvClient. "reads a round": how many linearizable reads were served by one round of messages that confirms the leader. Heartbeats count as rounds too. There are no commands, except in "mixed", where one call in ten is one. Its "query" columns are of the other nine.';

export const reads = defineBench({
  name: "reads",
  summary: "reads a second in a closed loop, for every way to read, and mixed with commands 9:1",
  options: {
    ways: option(someOf(WAYS), "ways to read", WAYS.join()),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients, each with one read", "1,64,1000"),
    peers: PEER_COUNTS,
    bytes: BYTES,
    durability: { ...DURABILITY, help: "durability of the commands in the mixed load: disk or process" },
    machine: { ...ANY_MACHINE, default: "memory" },
    ...MODULE_OPTIONS,
    ...CONDITION_OPTIONS,
    ...TIMES,
  },
  async run(context, { ways, outstanding, peers, bytes, durability, runs, seconds, warmUp, ...values }, specified) {
    const own = typeof values.machine === "string" ? ownMachineOf(values.machine, values, specified) : undefined;
    if (own) await checkOwn(own, specified);
    if (ways.includes("followers") && peers.includes(1)) context.skip("followers: one peer has none");
    const machines: readonly Machine[] = own ? [own] : (values.machine as MapKind[]);
    const lists = { machine: machines, way: ways, outstanding, peers, conditions: conditionsOf(values, specified) };
    const rows = combinations(lists)
      .filter(({ way, peers }) => way !== "followers" || peers > 1)
      .map(({ machine, conditions, ...varied }) => {
        const name = specified.has("machine") && { machine: nameOf(machine) };
        return rowUnder(conditions, {
          parameters: { ...varied, ...(own ? { fill: own.fill } : { bytes }), durability, ...name },
          notes: [NOTE, ...notesOnReads(conditions)],
          setting: { ...varied, ...conditions, machine, bytes, durability, seconds, warmUp },
        });
      });
    await sweep(context, rows, runs, ({ setting }) => isolated(context, "reads", runReads, setting));
  },
});

/** @throws UsageError unless the user's state machine has queries to measure. */
async function checkOwn(own: OwnMachine, specified: ReadonlySet<string>): Promise<void> {
  if (specified.has("bytes")) {
    throw new UsageError("--bytes is for the built-in maps: with a module, use --commands and --fill");
  }
  if ((await loadWorkload(own)).query !== undefined) return;
  const example = "export function query(random) { ... }";
  throw new UsageError(
    `reads: ${own.commands ?? own.module} makes no queries: name a module in --commands with ${example}`,
  );
}

type Machine = MapKind | OwnMachine;

interface Setting extends PutLoad, LoopTimes {
  readonly way: Way;
  readonly machine: Machine;
}

/** How clients call a state machine. */
interface Calls {
  query(to: Pick<Peer, "query">, count: number, options?: Parameters<Peer["query"]>[1]): Promise<unknown>;
  command: MakeCall;
}

/** @public Imported by name in the process that `isolated` starts. */
export function runReads(context: ProgressContext, setting: Setting): Promise<Sample> {
  const { machine, bytes } = setting;
  if (typeof machine === "string") {
    return measureReads(context, setting, mapOptions(machine), async ({ supervisor }) => {
      await fill(context, supervisor, { keys: KEYS, bytes });
      return mapCalls(supervisor, bytes);
    });
  }
  return withOwnCalls(context, machine, (context, own) =>
    measureReads(context, setting, { machine: own.machine }, async (cluster) => {
      await own.fill(cluster);
      return { query: (to, _count, options) => own.query(to, options), command: () => own.propose(cluster.supervisor) };
    }),
  );
}

/** @param prepare writes the initial state. */
async function measureReads(
  context: RunContext,
  setting: Setting,
  options: Load["cluster"],
  prepare: (cluster: BenchCluster) => Promise<Calls>,
): Promise<Sample> {
  const { way, peers, durability } = setting;
  const queries = new Latencies();
  let isMeasured = false;
  const timing = ({ query, command }: Calls): Calls => ({
    command,
    query(...args) {
      const from = performance.now();
      return query(...args).finally(() => isMeasured && queries.record(performance.now() - from));
    },
  });
  const load: Load = {
    cluster: { peers, durability, ...options },
    conditions: setting,
    async prepare(cluster) {
      const calls = await prepare(cluster);
      return (await readCalls(cluster.supervisor, way === "mixed" ? timing(calls) : calls))[way];
    },
    async counter({ supervisor }) {
      // It is read when the measurement begins, and when it ends.
      isMeasured = !isMeasured;
      return (await supervisor.counters()).byType.AppendEntries;
    },
  };
  const run = await runLoad(context, load, setting);
  checkSuccess(run, "calls");
  // Only then are all AppendEntries sent to confirm leadership, so that counting them gives the number of rounds.
  const hasRounds = way === "leader" || way === "followers";
  const rounds = run.counted / Math.max(1, peers - 1);
  const names = { rate: way === "mixed" ? "calls/s" : "reads/s", call: "a call" };
  // After a timeout the run has no latencies, and those of its queries would be too low as well.
  const known = run.latencies.count > 0 ? queries : undefined;
  const { figures, counts } = percentilesOf({ "query p50 ms": known, "query p99 ms": known });
  const more = { ...figures, "reads a round": hasRounds ? run.applied / rounds : undefined };
  return { ...sampleOf(run, more, names), counts };
}

/** The calls of the built-in maps. */
export function mapCalls(supervisor: Supervisor, bytes: number): Calls {
  return {
    query: (to, count, options) => to.query({ op: "get", key: keyOf(count) }, options),
    command: puts(supervisor, bytes),
  };
}

/** The call for each way to read. */
export async function readCalls(supervisor: Supervisor, { query, command }: Calls): Promise<Record<Way, MakeCall>> {
  const { peers } = supervisor;
  const leader = await supervisor.leader();
  const followers = peers.filter(({ id }) => id !== leader.id);
  const read: MakeCall = (count) => query(leader, count);
  return {
    leader: read,
    followers: (count, client) => query(followers[client % followers.length] ?? leader, count),
    lease: (count) => query(supervisor, count, { consistency: "lease" }),
    local: (count, client) => query(peers[client % peers.length] ?? leader, count, { consistency: "local" }),
    mixed: (count, client) => (count % (READS_PER_WRITE + 1) === 0 ? command : read)(count, client),
  };
}
