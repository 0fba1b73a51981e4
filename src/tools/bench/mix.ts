import type { Supervisor } from "../../actors/app/supervisor.ts";
import { firstPassing } from "../../base/binary-search.ts";
import { seededRandom } from "../../base/random.ts";
import { KvClient } from "../../cluster/kv/client.ts";
import type { Durability } from "../../storage/store.ts";
import { integer } from "../text/parsers.ts";
import { defineBench, type RunContext } from "./harness/bench.ts";
import { forEachIndex, type MakeCall } from "./harness/clients.ts";
import { isolated } from "./harness/isolated.ts";
import { keyOf, LONG_TIMEOUT } from "./harness/key-value.ts";
import { type Load, runLoad, sampleOf } from "./harness/load.ts";
import type { LoopTimes } from "./harness/loops.ts";
import { BYTES, CLIENT_COUNT, combinations, DURABILITY, listOf, option, someOf, TIMES } from "./harness/options.ts";
import { sweep } from "./harness/rounds.ts";

const LOADS = ["hot", "zipf", "unseen", "puts"] as const;
const HOT_KEYS = 1_000;
/** As in the workload B of YCSB: one call in twenty is a put, and the key of rank n has the weight 1 / n ** 0.99. */
const [CALLS_PER_PUT, ZIPF_EXPONENT] = [20, 0.99];
const FILLING_CLIENTS = 1_000;
const NOTE =
  '"hot" gets 1,000 keys, "zipf" draws keys as YCSB does with 5 % puts, and "unseen" gets each absent key once. "cache hits %" of the calls were answered in the app\'s thread, and never reached the leader.';

interface Row {
  readonly load: (typeof LOADS)[number];
  readonly outstanding: number;
  readonly keys: number;
  readonly bytes: number;
  readonly durability: Durability;
}

export const mix = defineBench({
  name: "mix",
  summary: "calls a second through KvClient, with records on many keys, and with its cache of reads",
  options: {
    loads: option(someOf(LOADS), "loads to run", LOADS.join()),
    outstanding: option(listOf(CLIENT_COUNT), "numbers of clients, each with one call", "1,64", "64"),
    keys: option(integer(1, 1e7), "number of keys", "100000"),
    bytes: BYTES,
    durability: DURABILITY,
    ...TIMES,
  },
  async run(context, { loads, outstanding, keys, bytes, durability, runs, seconds, warmUp }) {
    const rows = combinations({ load: loads, outstanding }).map((varied) => ({
      parameters: { ...varied, keys, bytes, durability },
      notes: [NOTE],
    }));
    await sweep(context, rows, runs, (row) => isolated(context, "mix", runMix, row.parameters, { seconds, warmUp }));
  },
});

/** @public Imported by name in the process that `isolated` starts. */
export async function runMix(context: RunContext, row: Row, times: LoopTimes) {
  const { keys, outstanding, durability } = row;
  let gets = 0;
  const load: Load = {
    cluster: { durability },
    async prepare({ supervisor }) {
      const kv = new KvClient(supervisor);
      const text = "x".repeat(row.bytes);
      const put = (rank: number) => kv.put(keyOf(rank, keys), { rank, user: "ada", text }, LONG_TIMEOUT);
      const get = (key: string) => {
        gets++;
        return kv.get(key);
      };
      await forEachIndex(keys, FILLING_CLIENTS, async (rank) => {
        context.signal.throwIfAborted();
        await put(rank);
      });
      return callOf(row, get, put);
    },
    counter: async ({ supervisor }) => gets - (await queriesOf(supervisor)),
  };
  const run = await runLoad(context, load, { ...times, outstanding });
  // The gets in flight at either end of the measurement count as hits.
  const hits = Math.min(100, Math.max(0, (100 * run.counted) / run.done));
  return sampleOf(run, { "cache hits %": hits }, { rate: "calls/s", call: "a call" });
}

function callOf(
  { load, keys }: Row,
  get: (key: string) => Promise<unknown>,
  put: (rank: number) => Promise<unknown>,
): MakeCall {
  switch (load) {
    case "hot":
      return (count) => get(keyOf(count % HOT_KEYS, keys));
    case "zipf": {
      const draw = zipfRanks(keys);
      return (count) => (count % CALLS_PER_PUT === 0 ? put(draw()) : get(keyOf(draw(), keys)));
    }
    case "unseen":
      return (count) => get(`absent${count}`);
    case "puts":
      return put;
  }
}

/** Draws ranks below `keys`, in the same order in every run. */
function zipfRanks(keys: number): () => number {
  let total = 0;
  const upTo = Float64Array.from({ length: keys }, (_, rank) => {
    total += (rank + 1) ** -ZIPF_EXPONENT;
    return total;
  });
  const random = seededRandom(1);
  return () => {
    const drawn = random() * total;
    return firstPassing(0, keys - 1, (rank) => (upTo[rank] as number) > drawn);
  };
}

/** How many queries the cluster has been sent, and has settled. */
async function queriesOf(supervisor: Supervisor): Promise<number> {
  const metric = (await supervisor.metrics()).find(({ name }) => name === "flotilla_queries_total");
  return metric?.kind === "counter" ? metric.values.reduce((sum, { value }) => sum + value, 0) : Number.NaN;
}
