import { readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { runBurst } from "../../bench/helpers/burst.ts";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import type { RaftError } from "../../src/base/errors/errors.ts";
import { sleep } from "./load.ts";
import { type Figures, loadFlotilla, runForMinutes, type TimedSoakOptions } from "./script.ts";

// A client that sends ten times as many commands as the cluster can carry out. The cluster must refuse the excess at
// once, use a limited amount of memory, and carry out as many commands as before.
//
//     node test/soak/overload.ts [--minutes 1] [--dist]

/** Large, so that one thread can send ten times as many commands as three peers can write. */
const VALUE = "x".repeat(16 << 10);
const MAX_PENDING_BYTES = 8 << 20;
const OVERLOAD_FACTOR = 10;
const CALM_SECONDS = 5;
const PARTS = 6;
const MAX_CALLS_PER_ITERATION = 500;

/** The numbers of commands in one part of the time. */
interface Counts {
  offered: number;
  acknowledged: number;
  refused: number;
}

async function overload({ minutes, seed, dist }: TimedSoakOptions): Promise<Figures> {
  const { Supervisor } = await loadFlotilla(dist);
  const supervisor = await Supervisor.start({ seed, maxPendingBytes: MAX_PENDING_BYTES });
  try {
    const calm = await calmRate(supervisor);
    const stretches: Counts[] = [];
    const memory: number[] = [];
    for (let part = 0; part < PARTS; part++) {
      stretches.push(await flood(supervisor, calm * OVERLOAD_FACTOR, (minutes * 60) / PARTS));
      memory.push(ownMemoryMb());
    }
    const seconds = (minutes * 60) / PARTS;
    const total = (key: keyof Counts) => stretches.reduce((sum, stretch) => sum + stretch[key], 0);
    return {
      "commands of 16 KiB a second, 64 clients": Math.round(calm),
      "offered a second, times that": (total("offered") / (minutes * 60) / calm).toFixed(1),
      "acknowledged a second, in sixths of the time": stretches
        .map(({ acknowledged }) => Math.round(acknowledged / seconds))
        .join(" "),
      "refused at once, certainly not applied": total("refused"),
      "memory in MB at the end of each sixth": memory.join(" "),
      "a second, when it is over": Math.round(await calmRate(supervisor)),
    };
  } finally {
    await supervisor.stop();
  }
}

/** The memory of this process, without the pages of files that the system keeps while there is room. */
function ownMemoryMb(): number {
  const status = readFileSync("/proc/self/status", "utf8");
  return Math.round(Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1_024);
}

function put(supervisor: Supervisor, number: number) {
  return supervisor.propose({ op: "put", key: `k${number % 100}`, value: VALUE });
}

/** @returns how many commands a second the cluster carries out for clients that wait for each answer. */
async function calmRate(supervisor: Supervisor): Promise<number> {
  let made = 0;
  return (await runBurst(() => put(supervisor, made++), { outstanding: 64, seconds: CALM_SECONDS })).rate;
}

/** Proposes `rate` commands a second, without waiting for answers. */
async function flood(supervisor: Supervisor, rate: number, seconds: number): Promise<Counts> {
  const stretch = { offered: 0, acknowledged: 0, refused: 0 };
  let failure: unknown;
  const from = performance.now();
  for (let elapsed = 0; elapsed < seconds; elapsed = (performance.now() - from) / 1_000) {
    // Limited for each loop iteration, so that answers are received in between.
    const due = Math.min(elapsed * rate, stretch.offered + MAX_CALLS_PER_ITERATION);
    for (; stretch.offered < due; stretch.offered++) {
      put(supervisor, stretch.offered).then(
        () => stretch.acknowledged++,
        (error: unknown) => {
          // The error may come from the built package, which has a RaftError class of its own.
          const { code, outcome } = error as RaftError;
          if (code === "ERR_OVERLOADED" && outcome === "not-applied") {
            stretch.refused++;
          } else failure ??= error;
        },
      );
    }
    await sleep(0);
    if (failure !== undefined) throw failure;
  }
  while (stretch.acknowledged + stretch.refused < stretch.offered && failure === undefined) await sleep(1);
  if (failure !== undefined) throw failure;
  return stretch;
}

await runForMinutes(import.meta, 1, overload);
