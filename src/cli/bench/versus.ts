import { type Bench, type BenchContext, CannotRun, repeat, TIMES } from "./bench.ts";
import type { BenchResult } from "./document.ts";
import { figures } from "./figures.ts";
import { together } from "./latencies.ts";
import { failureNotes } from "./loops.ts";
import { findCRaft } from "./versus/c-raft.ts";
import { findEtcd } from "./versus/etcd.ts";
import { findEtcdRaft } from "./versus/etcd-raft.ts";
import { runFlotilla } from "./versus/flotilla.ts";
import { findFlotillaEtcd } from "./versus/flotilla-etcd.ts";
import { findRa } from "./versus/ra.ts";
import type { Contest, ContestRun, Rival } from "./versus/rival.ts";

const FINDERS: Readonly<Record<string, () => Promise<Rival>>> = {
  etcd: findEtcd,
  "ra-one-node": () => findRa("one"),
  "ra-three-nodes": () => findRa("three"),
  "c-raft": findCRaft,
  "etcd-raft": findEtcdRaft,
  "flotilla-etcd": findFlotillaEtcd,
};
/** The rivals that are not flotilla itself. */
const OTHERS = "etcd,ra-one-node,ra-three-nodes,c-raft,etcd-raft";

const OURS = "flotilla";
const NOTE =
  "All have three members and write to this disk before they acknowledge; writes are of one key, reads are linearizable. The clients run on the same cores as the members.";

/** Measures other Raft implementations with the same closed loop as flotilla. */
export const versus: Bench = {
  name: "versus",
  summary: "the same closed loop for other Raft implementations that are installed; see docs/reference/comparison.md",
  options: {
    rivals: {
      default: OTHERS,
      quick: OTHERS,
      help: "what to compare flotilla with; flotilla-etcd is what `flotilla etcd` serves",
    },
    operations: { default: "put,read", quick: "put,read", help: "put, read or both" },
    outstanding: { default: "1,64,1000", quick: "1,64,1000", help: "operations outstanding" },
    bytes: { default: "256", quick: "256", help: "size of the values" },
    ...TIMES,
  },
  prepare(options) {
    const names = options.choices("rivals", Object.keys(FINDERS));
    const { runs, ...loopTimes } = options.times();
    const bytes = options.bytes();
    const operations = options.choices("operations", ["put", "read"]);
    const all = options.clientCounts();
    return async function* (context) {
      const rivals = await findRivals(context, names);
      for (const operation of operations) {
        const able = rivals.filter(({ name, operations }) => {
          const isAble = operations?.includes(operation) ?? true;
          if (!isAble) context.skip(`${name}: has no operation "${operation}" to compare`);
          return isAble;
        });
        for (const outstanding of all) {
          yield* compete(context, able, { bytes, ...loopTimes, operation, outstanding }, runs);
        }
      }
    };
  },
};

/**
 * Finds the rivals that are installed, and reports why the others cannot run.
 * @throws CannotRun when none is installed.
 */
async function findRivals(context: BenchContext, names: readonly string[]): Promise<Rival[]> {
  const found: Rival[] = [];
  for (const name of names) {
    try {
      const rival = await FINDERS[name]?.();
      if (rival !== undefined) found.push(rival);
    } catch (error) {
      if (!(error instanceof CannotRun)) throw error;
      context.skip(`${name}: ${error.message}`);
    }
  }
  if (found.length === 0) throw new CannotRun("no rival is installed");
  return found;
}

/** Interleaves flotilla and its rivals, so that other load on the machine affects them equally. */
async function* compete(
  context: BenchContext,
  rivals: readonly Rival[],
  contest: Contest,
  count: number,
): AsyncGenerator<BenchResult> {
  const { operation, outstanding, bytes } = contest;
  const title = `versus: ${operation}, ${outstanding} outstanding`;
  const failed = new Set<Rival>();
  const all = await repeat(context, title, count, async () => {
    const runs = new Map<string, ContestRun>([[OURS, await runFlotilla(context, contest)]]);
    for (const rival of rivals.filter((one) => !failed.has(one))) {
      context.progress(`${title}: ${rival.name}`);
      try {
        runs.set(rival.name, await rival.run(context, contest));
      } catch (error) {
        context.signal.throwIfAborted();
        // Skip this rival from now on, and continue with the others.
        failed.add(rival);
        context.skip(`${title}: ${rival.name}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
    return runs;
  });
  for (const name of [OURS, ...rivals.map((rival) => rival.name)]) {
    const runs = all.flatMap((round) => {
      const [own, ours] = [round.get(name), round.get(OURS)];
      return own === undefined || ours === undefined ? [] : [{ own, ours }];
    });
    if (runs.length === 0) continue;
    const differs = rivals.find((rival) => rival.name === name)?.differs;
    yield {
      bench: "versus",
      series: name,
      parameters: { operation, outstanding, bytes },
      figures: figures(
        runs.map(({ own, ours }) => ({
          "operations/s": own.done / own.seconds,
          "p50 ms": own.latencies.quantile(0.5),
          "p99 ms": own.latencies.quantile(0.99),
          "CPU µs each": own.cpuSeconds && (own.cpuSeconds * 1e6) / own.done,
          "client's thread or process %":
            own.clientCpuSeconds && own.cpuSeconds && (100 * own.clientCpuSeconds) / own.cpuSeconds,
          "client busy %": own.clientCpuSeconds && (100 * own.clientCpuSeconds) / own.seconds,
          "flotilla's throughput ×": name === OURS ? undefined : ours.done / ours.seconds / (own.done / own.seconds),
          "its p50 / flotilla's":
            name === OURS ? undefined : own.latencies.quantile(0.5) / ours.latencies.quantile(0.5),
          failed: own.failures,
        })),
      ),
      distribution: together(runs.map(({ own }) => own.latencies)),
      notes: [NOTE, ...(differs === undefined ? [] : [differs]), ...failureNotes(runs.map(({ own }) => own))],
    };
  }
}
