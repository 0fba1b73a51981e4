import { mkdtemp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { RunContext } from "../harness/bench.ts";
import { subfolder } from "../harness/folder.ts";
import { Latencies } from "../harness/latencies.ts";
import type { Program } from "../harness/process.ts";
import type { Contest, ContestRun } from "./rival.ts";

/** How long a program may take to start, write its keys and exit, on top of the warm-up and the measurement. */
const MAX_OVERHEAD_MS = 90_000;
/** etcd's default number of entries between snapshots. */
const MAX_SNAPSHOT_EVERY = 100_000;
const MIN_SNAPSHOT_EVERY = 1_000;
/** Limits the total size of the values between two snapshots, since the libraries keep entries in memory. */
const MAX_BYTES_BETWEEN_SNAPSHOTS = 64 << 20;

/** The number of entries after which the rival libraries take a snapshot and compact their log. */
function snapshotEvery(bytes: number): number {
  const entries = Math.floor(MAX_BYTES_BETWEEN_SNAPSHOTS / bytes);
  return Math.max(MIN_SNAPSHOT_EVERY, Math.min(MAX_SNAPSHOT_EVERY, entries));
}

/** The numbers that all of these programs take as their last arguments, in this order. */
export function loopArguments({ outstanding, bytes, warmUp, seconds }: Contest): string[] {
  const times = [warmUp, seconds].map((time) => Math.round(time * 1_000));
  return [outstanding, bytes, snapshotEvery(bytes), ...times].map(String);
}

/**
 * Runs a program that contains both a rival and the clients of the closed loop. It exits by itself, prints the line
 * "done <operations> <microseconds> <milliseconds of CPU time>", and leaves the latencies in the file `latencies` of
 * its folder: integer microseconds, one per line.
 */
export async function runProgram(
  context: RunContext,
  contest: Contest,
  start: (folder: string) => Program,
): Promise<ContestRun> {
  await using folder = await subfolder(context);
  const timeoutMs = MAX_OVERHEAD_MS + (contest.warmUp + contest.seconds) * 1_000;
  const output = await start(folder.path).finish(context.signal, timeoutMs);
  const [, count, micros, cpu] = /^done (\d+) (\d+) (\d+)$/m.exec(output) ?? [];
  if (count === undefined) throw new Error(`the program printed no result: ${output}`);
  const latencies = await readLatencies(join(folder.path, "latencies"));
  return { done: Number(count), seconds: Number(micros) / 1e6, latencies, cpuSeconds: Number(cpu) / 1_000 };
}

async function readLatencies(file: string): Promise<Latencies> {
  const latencies = new Latencies();
  for (const line of (await readFile(file, "utf8")).split("\n")) {
    if (line !== "") latencies.record(Number(line) / 1_000);
  }
  return latencies;
}

/** The path of a rival's source file. `bench/rivals` is next to `src` in a clone, and next to `dist` in the package. */
export function sourceFile(name: string): string {
  return fileURLToPath(new URL(`../../../../bench/rivals/${name}`, import.meta.url));
}

/**
 * Compiles a program when it is first needed, into the benchmark's folder. All runs then use the same file.
 * `compile` starts the compiler, which writes the file `to`.
 */
export function compiledOnce(name: string, compile: (to: string) => Program): (context: RunContext) => Promise<string> {
  let compiled: Promise<string> | undefined;
  return ({ folder, signal }) => {
    compiled ??= mkdtemp(join(folder, "program-")).then(async (parent) => {
      await compile(join(parent, name)).finish(signal);
      return join(parent, name);
    });
    return compiled;
  };
}
