import { type BenchContext, CannotRun, defineBench } from "./harness/bench.ts";
import { ratio, type Sample } from "./harness/figures.ts";
import { fill, KEYS, puts, roomFor } from "./harness/key-value.ts";
import { type Load, runLoad } from "./harness/load.ts";
import { BYTES, CLIENT_COUNT, listOf, option, someOf, TIMES } from "./harness/options.ts";
import { compare } from "./harness/rounds.ts";
import { mapCalls, readCalls } from "./reads.ts";
import { findCRaft } from "./versus/c-raft.ts";
import { findEtcd, findFlotillaEtcd } from "./versus/etcd.ts";
import { findEtcdRaft } from "./versus/etcd-raft.ts";
import { findRa } from "./versus/ra.ts";
import type { ContestRun, Rival } from "./versus/rival.ts";

const FINDERS: Readonly<Record<string, (context: BenchContext) => Promise<Rival>>> = {
  etcd: findEtcd,
  "ra-one-node": () => findRa("one"),
  "ra-three-nodes": () => findRa("three"),
  "c-raft": findCRaft,
  "etcd-raft": findEtcdRaft,
  "flotilla-etcd": findFlotillaEtcd,
};
const NOTE =
  "All have three members and write to this disk before they acknowledge; writes are of one key, reads are linearizable and answered by the leader, never by a cache. The clients run on the same cores as the members.";

/** Three durable peers, with the clients in the app's thread. */
const FLOTILLA: Rival = {
  name: "flotilla",
  async run(context, contest) {
    const { operation, bytes } = contest;
    const load: Load = {
      cluster: { peers: 3, durability: "disk", ...roomFor(contest) },
      async prepare({ supervisor }) {
        if (operation === "put") return puts(supervisor, bytes);
        await fill(context, supervisor, { keys: KEYS, bytes });
        return (await readCalls(supervisor, mapCalls(supervisor, bytes))).leader;
      },
    };
    const run = await runLoad(context, load, contest);
    return { ...run, ...run.span };
  },
};

export const versus = defineBench({
  name: "versus",
  summary: "the same closed loop for other Raft implementations that are installed; see docs/runtime/figures.md",
  options: {
    rivals: option(
      someOf(Object.keys(FINDERS)),
      "what to compare flotilla with; flotilla-etcd is what `flotilla etcd` serves",
      "etcd,ra-one-node,ra-three-nodes,c-raft,etcd-raft",
    ),
    operations: option(someOf(["put", "read"]), "put, read or both", "put,read"),
    outstanding: option(listOf(CLIENT_COUNT), "operations outstanding", "1,64,1000"),
    bytes: BYTES,
    ...TIMES,
  },
  async run(context, { rivals: names, operations, outstanding: clientCounts, bytes, runs, ...times }) {
    const rivals = await findRivals(context, names);
    for (const operation of operations) {
      const able = rivals.filter((rival) => {
        const isAble = rival.operations?.includes(operation) ?? true;
        if (!isAble) context.skip(`${rival.name}: has no operation "${operation}" to compare`);
        return isAble;
      });
      for (const outstanding of clientCounts) {
        const parameters = { operation, outstanding, bytes };
        const contestants = [FLOTILLA, ...able].map(({ name, differs, run }) => ({
          series: name,
          notes: differs === undefined ? [] : [differs],
          run: async () => contestSample(await run(context, { ...parameters, ...times }), outstanding),
        }));
        await compare(context, { parameters, notes: [NOTE], runs }, contestants, (own, ours) => ({
          "flotilla's throughput ×": ratio("operations/s", ours, own),
          "its p50 / flotilla's": ratio("p50 ms", own, ours),
        }));
      }
    }
  },
});

/**
 * Finds the rivals that are installed, and reports why the others cannot run.
 * @throws CannotRun when none is installed.
 */
async function findRivals(context: BenchContext, names: readonly string[]): Promise<Rival[]> {
  const found: Rival[] = [];
  for (const name of names) {
    try {
      const rival = await FINDERS[name]?.(context);
      if (rival !== undefined) found.push(rival);
    } catch (error) {
      if (!(error instanceof CannotRun)) throw error;
      context.skip(`${name}: ${error.message}`);
    }
  }
  if (found.length === 0) throw new CannotRun("no rival is installed");
  return found;
}

/** A rival counts results in a fixed period, which may be off by one for each client. */
const MIN_LAPS = 10;
const SHORT_RUN = { kind: "short run", count: 1, detail: "the rate may be off by over 10 %. Raise --seconds." };

function contestSample(run: ContestRun, outstanding: number): Sample {
  const { done, seconds, latencies, cpuSeconds, clientCpuSeconds = Number.NaN, failures = 0, failure } = run;
  // Only flotilla's loop reports incidents, and measures whole laps.
  const { incidents = done < MIN_LAPS * outstanding ? [SHORT_RUN] : [] } = run;
  const figures = {
    "operations/s": done / seconds,
    ...latencies.percentiles(50, 99),
    "CPU µs each": (cpuSeconds * 1e6) / done,
    "client's thread or process %": (100 * clientCpuSeconds) / cpuSeconds,
    "client busy %": (100 * clientCpuSeconds) / seconds,
    failed: failures,
  };
  return { figures, latencies, failure, incidents };
}
