import { join } from "node:path";
import { sum } from "../../base/quantiles.ts";
import { runTask } from "../../cluster/threads/task.ts";
import { delay } from "../../timers.ts";
import { type BenchContext, defineBench, type RunContext } from "./harness/bench.ts";
import { ratio, type Sample } from "./harness/figures.ts";
import { subfolder } from "./harness/folder.ts";
import { isolated } from "./harness/isolated.ts";
import {
  CLIENT_COUNT,
  combinations,
  DURABILITIES,
  listOf,
  option,
  PEERS,
  TIMES,
  type Times,
  VALUE_SIZE,
} from "./harness/options.ts";
import { interleave, measure } from "./harness/rounds.ts";
import type { DiskFigures, DiskTask } from "./limit/disk-task.ts";
import type { HopTask } from "./limit/hop-task.ts";
import { runPipeline } from "./limit/pipeline.ts";
import type { PipelineWrites } from "./limit/pipeline-protocol.ts";
import { type PutLoad, runPuts } from "./throughput/put-load.ts";

/** The approximate size of a command, excluding its value. */
const COMMAND_BYTES = 24;
/** Numbers of commands in a transaction. */
const BATCHES = [1, 64, 1_000];
const SYNC = { kind: "sync", durability: "disk", bytes: 4_096 } as const;
const HOPS = { wakeup: "there and back, woken by a bell", loop: "there and back, through event loops" };
const NOTE =
  "The bare pipeline has the same threads, ports and packed messages as the cluster. It writes transactions of LMDB or records of a store's journal. It holds no elections, checks nothing, applies nothing and keeps no log in memory, and its client creates no promise per command.";

export const limit = defineBench({
  name: "limit",
  summary: "what this machine allows: fsyncs, commits of LMDB, messages between threads, a pipeline without Raft",
  options: {
    peers: { ...PEERS, help: "peers of the pipeline, and of the cluster beside it" },
    outstanding: option(listOf(CLIENT_COUNT), "commands outstanding", "1,64,1000,4000", "1,64,1000"),
    bytes: option(listOf(VALUE_SIZE), "size of the values", "256"),
    durability: DURABILITIES,
    ...TIMES,
  },
  async run(context, { peers, outstanding: clientCounts, bytes: sizes, durability: durabilities, ...times }) {
    const { runs, seconds } = times;
    const writerCounts = [...new Set([1, peers])];
    for (const writers of durabilities.includes("disk") ? writerCounts : []) {
      const rounds = { series: "fdatasync", parameters: { bytes: SYNC.bytes, writers }, runs };
      await measure(context, rounds, () => writeAtOnce(context, writers, { ...SYNC, seconds }));
    }
    for (const way of ["wakeup", "loop"] as const) {
      await measure(context, { series: HOPS[way], parameters: { bytes: 64 }, runs }, () => hops(way, seconds));
    }
    for (const { durability, bytes } of combinations({ durability: durabilities, bytes: sizes })) {
      for (const { writers, commands } of combinations({ writers: writerCounts, commands: BATCHES })) {
        const parameters = { bytes, durability, writers, "commands a write": commands };
        const task = { kind: "commit", durability, bytes: commands * (bytes + COMMAND_BYTES), seconds } as const;
        await measure(context, { series: "LMDB", parameters, runs }, async () => {
          const { figures, counts } = await writeAtOnce(context, writers, task);
          return { figures: { ...figures, "commands/s of each": (figures["writes/s"] * commands) / writers }, counts };
        });
      }
      for (const outstanding of clientCounts) {
        await besidePipelines(context, { peers, bytes, outstanding, durability }, times);
      }
    }
  },
});

/** Writes from several threads concurrently, each to a separate file. They start together once all are ready. */
async function writeAtOnce(context: RunContext, writers: number, task: Omit<DiskTask, "path" | "start">) {
  await using folder = await subfolder(context);
  const start = new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT);
  const all = Array.from({ length: writers }, (_, at) =>
    runTask<DiskFigures>("tools/bench/limit/disk-task", { ...task, path: join(folder.path, `${at}`), start }),
  );
  const words = new Int32Array(start);
  // If a thread fails before it is ready, the others still start, and finish before their folder is removed.
  const failed = Promise.all(all).catch(() => true);
  while (Atomics.load(words, 0) < writers && !(await Promise.race([failed, delay(1)])));
  Atomics.store(words, 1, 1);
  Atomics.notify(words, 1);
  await Promise.allSettled(all);
  const done = await Promise.all(all);
  const most = (name: keyof DiskFigures) => Math.max(...done.map((one) => one[name]));
  const writes = sum(done.map((one) => one.writes));
  const fewest = Math.min(...done.map((one) => one.writes));
  return {
    figures: { "writes/s": writes / most("seconds"), "p50 ms": most("p50"), "p99 ms": most("p99") },
    counts: { "p50 ms": fewest, "p99 ms": fewest },
  };
}

async function hops(way: HopTask["way"], seconds: number): Promise<Sample> {
  const { port1, port2 } = new MessageChannel();
  const wakeups = new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT);
  const start = (role: HopTask["role"], port: HopTask["port"]) =>
    runTask<Sample>("tools/bench/limit/hop-task", { role, way, port, wakeups, seconds } satisfies HopTask, [port]);
  const [ping] = await Promise.all([start("ping", port1), start("pong", port2)]);
  return ping;
}

/** Measures the cluster and the pipelines in interleaved rounds. */
async function besidePipelines(context: BenchContext, load: PutLoad, times: Times): Promise<void> {
  const parameters = { ...load };
  const pipeline = (writes: PipelineWrites) => isolated(context, "limit/pipeline", runPipeline, load, times, writes);
  const all = await interleave<Sample | undefined>(context, { parameters, runs: times.runs }, [
    () => pipeline("transactions"),
    // Only stores with durability "disk" have a journal.
    async () => (load.durability === "disk" ? pipeline("journal") : undefined),
    () => isolated(context, "throughput/put-load", runPuts, load, times),
  ]);
  for (const [at, series] of ["bare pipeline", "bare pipeline, journal"].entries()) {
    const samples = all.flatMap((round) => round[at] ?? []);
    if (samples.length > 0) context.report({ series, parameters }, samples);
  }
  const samples = all.map(([bare, journal, cluster]) => ({
    ...cluster,
    figures: {
      ...cluster?.figures,
      "throughput / pipeline": ratio("commits/s", cluster, bare),
      "p50 / pipeline": ratio("p50 ms", cluster, bare),
      "throughput / journal": ratio("commits/s", cluster, journal),
      "p50 / journal": ratio("p50 ms", cluster, journal),
    },
  }));
  context.report({ parameters, notes: [NOTE] }, samples);
}
