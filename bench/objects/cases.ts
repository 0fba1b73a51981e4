import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { hotObject, killedHost } from "./host-cases.ts";
import { ACCOUNTS, attached, millionObjects, timers, transfers, uncached } from "./many-cases.ts";
import { CONTESTANTS, type Memory } from "./subject.ts";
import { BUILDS, type Case, type Figures, type Trial } from "./trial.ts";
import { startWorkerd } from "./workerd/start.ts";
import type { WorkloadName } from "./workloads.ts";

const STOCK_ITEMS = 1_000;
const CARTS = 10_000;
const MILLION = 1_000_000;
const ARRAY_LENGTH = 100_000;

/** The cases by name, in the order of the table. */
export const CASES: Readonly<Record<string, Case>> = {
  "stock-1": throughput("stock", STOCK_ITEMS, 1),
  "stock-64": throughput("stock", STOCK_ITEMS, 64),
  "stock-1000": throughput("stock", STOCK_ITEMS, 1_000),
  "carts-1": throughput("carts", CARTS, 1),
  "carts-64": throughput("carts", CARTS, 64),
  "carts-1000": throughput("carts", CARTS, 1_000),
  read: throughput("read", STOCK_ITEMS, 1),
  "map-1": mapSize(1),
  "map-64": mapSize(64),
  "map-1000": mapSize(1_000),
  million: { contestants: BUILDS, run: million },
  "push-numbers": push("numbers"),
  "push-objects": push("objects"),
  "objects-1": manyObjects(1),
  "objects-64": manyObjects(64),
  "objects-1000": manyObjects(1_000),
  "transfers-64": transfers(64),
  "transfers-1000": transfers(1_000),
  uncached,
  notes: millionObjects,
  "timers-10000": timers(10_000),
  "timers-100000": timers(100_000),
  "attached-spread": attached(ACCOUNTS, 64),
  "attached-hot": attached(1, 64),
  "hosts-1": hotObject(1),
  "hosts-64": hotObject(64),
  "killed-host": killedHost(64),
};

function throughput(workload: WorkloadName, size: number, outstanding: number): Case {
  return {
    contestants: CONTESTANTS,
    run: async (trial) => ({ "calls/s": await rateOf(trial, workload, size, outstanding) }),
  };
}

/** Writes to a random one of many objects: a row in SQLite, and a Durable Object in workerd. */
function manyObjects(outstanding: number): Case {
  return throughput("accounts", ACCOUNTS, outstanding);
}

/** Writes to a random entry of a small `Map`, and of a large one. */
function mapSize(outstanding: number): Case {
  return {
    contestants: BUILDS,
    async run(trial) {
      const small = await rateOf(trial, "stock", STOCK_ITEMS, outstanding);
      const large = await rateOf(trial, "stock", MILLION, outstanding);
      return { "a thousand, calls/s": small, "a million, calls/s": large, "million / thousand": large / small };
    },
  };
}

async function rateOf(trial: Trial, workload: WorkloadName, size: number, outstanding: number): Promise<number> {
  const data = { workload, size, directory: await mkdtemp(join(trial.directory, "data-")) };
  await using subject = await (trial.contestant.name === "workerd"
    ? startWorkerd({ ...trial, ...data })
    : trial.open(data));
  await subject.fill();
  return (await trial.measure(subject, { outstanding })).rate;
}

/** Fills a `Map` with one call for each entry, stops under load, and restarts in another process. */
async function million(trial: Trial): Promise<Figures> {
  const data = { workload: "stock", size: MILLION } as const;
  const memoryFigures = (when: string, { resident, anonymous }: Memory) => ({
    [`resident ${when}, MB`]: resident,
    [`anonymous ${when}, MB`]: anonymous,
  });
  const fillAndStop = async () => {
    await using subject = await trial.openFilled(data);
    const memory = memoryFigures("after filling", await subject.memory());
    const load = { outstanding: 1_000, seconds: trial.seconds };
    return { ...memory, "stop() under load, ms": await subject.timeOfStop(load) };
  };
  const filled = await fillAndStop();
  await using subject = await trial.open(data);
  const startMs = await subject.timeOfStart();
  return { ...filled, "restart, ms": startMs, ...memoryFigures("after the restart", await subject.memory()) };
}

/** One `push` at a time. Snapshots are off, so that the log only grows. */
function push(workload: WorkloadName): Case {
  return {
    contestants: BUILDS,
    async run(trial) {
      await using subject = await trial.openFilled({ workload, size: ARRAY_LENGTH, options: { snapshotEvery: 0 } });
      await subject.load({ outstanding: 1, seconds: trial.warmUp });
      const before = await subject.logBytes();
      const { calls, rate } = await subject.load({ outstanding: 1, seconds: trial.seconds });
      const bytes = (await subject.logBytes()) - before;
      return { "ms per call": 1_000 / rate, "log bytes per call": bytes / calls };
    },
  };
}
