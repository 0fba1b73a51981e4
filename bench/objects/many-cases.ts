import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median, quantile, sum } from "../../src/base/quantiles.ts";
import { startEach } from "../helpers/subject.ts";
import { figuresOf, loadAll } from "./host-cases.ts";
import type { Case, Figures, Trial } from "./trial.ts";
import type { WorkloadName } from "./workloads.ts";

// The cases that measure only `open`.

export const ACCOUNTS = 10_000;
const UNCACHED_ACCOUNTS = 500_000;
const MILLION = 1_000_000;
const STARTS = 3;
const TIMERS = { count: 100_000, seconds: 10 };
const ATTACHED = 4;
const ALTERNATIONS = 4;

/** Calls to one object and transfers between two, alternately in one process. */
export function transfers(outstanding: number): Case {
  return ofOpen(async (trial) => {
    await using subject = await trial.openFilled({ workload: "accounts", size: ACCOUNTS });
    await subject.load({ outstanding, seconds: trial.warmUp / 2 });
    await subject.load({ workload: "transfers", outstanding, seconds: trial.warmUp / 2 });
    const load = { outstanding, seconds: trial.seconds / ALTERNATIONS };
    let [one, two] = [0, 0];
    for (let at = 0; at < ALTERNATIONS; at++) {
      one += (await subject.load(load)).rate / ALTERNATIONS;
      two += (await subject.load({ ...load, workload: "transfers" })).rate / ALTERNATIONS;
    }
    return { "one object, calls/s": one, "two objects, calls/s": two, "two / one": two / one };
  });
}

/** Transfers and reads among several times as many objects as the cache holds. */
export const uncached: Case = {
  contestants: ["direct", "url", "sqlite"],
  async run(trial) {
    await using subject = await trial.openFilled({ workload: "accounts", size: UNCACHED_ACCOUNTS });
    const rateOf = async (workload: WorkloadName) => (await trial.measure(subject, { workload, outstanding: 64 })).rate;
    const rates = { "transfers/s": await rateOf("transfers"), "reads/s": await rateOf("read") };
    const memory = trial.contestant.name === "sqlite" ? {} : { "anonymous, MB": (await subject.memory()).anonymous };
    return { ...rates, ...memory };
  },
};

/** Fills a directory with objects of 1 KB, and restarts it alternately with an empty one. */
export const millionObjects: Case = ofOpen(async (trial) => {
  const prepare = async (size: number) => {
    const directory = await mkdtemp(join(trial.directory, "data-"));
    const data = { workload: "notes", size, directory, options: { verify: "ends" } } as const;
    await using subject = await trial.openFilled(data);
    return { data, anonymous: (await subject.memory()).anonymous, startsMs: [] as number[] };
  };
  const [empty, full] = [await prepare(1), await prepare(MILLION)];
  for (let start = 0; start < STARTS; start++) {
    for (const { data, startsMs } of [empty, full]) {
      await using subject = await trial.open(data);
      startsMs.push(await subject.timeOfStart());
    }
  }
  await using subject = await trial.open(full.data);
  const started = await subject.memory();
  const cold = await subject.load({ outstanding: 1, seconds: trial.seconds });
  // Long enough to fill the cache several times.
  const { rate } = await subject.load({ outstanding: 64, seconds: trial.warmUp + trial.seconds });
  const loaded = await subject.memory();
  return {
    "start with one object, ms": median(empty.startsMs),
    "start with a million, ms": median(full.startsMs),
    "million / one": median(full.startsMs) / median(empty.startsMs),
    "anonymous after filling, MB": full.anonymous,
    "anonymous after the start, MB": started.anonymous,
    "anonymous after cold calls, MB": loaded.anonymous,
    "a cold call, mean ms": 1_000 / cold.rate,
    "a cold call, longest ms": cold.longestMs,
    "64 cold calls outstanding, calls/s": rate,
  };
});

/** Timers that are spread over this many objects. */
export function timers(size: number): Case {
  return ofOpen(async (trial) => {
    await using subject = await trial.openFilled({ workload: "accounts", size });
    const lateness = await subject.timers(TIMERS);
    const at = (share: number) => quantile(lateness, share);
    return { "lateness p50, ms": at(0.5), "lateness p99, ms": at(0.99), "lateness at most, ms": at(1) };
  });
}

/**
 * The owner of a directory alone, then with three attached processes, which take over when it gets SIGKILL.
 * @param outstanding for each process.
 */
export function attached(size: number, outstanding: number): Case {
  return ofOpen(async (trial) => {
    const { warmUp, seconds } = trial;
    const data = { workload: "accounts", size, options: { attach: true } } as const;
    await (await trial.openFilled(data))[Symbol.asyncDispose]();
    await using owner = await trial.open(data);
    const startMs = await owner.timeOfStart();
    await using others = await startEach(Array(ATTACHED - 1).fill(data), trial.open);
    const all = [owner, ...others];
    await loadAll(all, outstanding, warmUp);
    const together = await loadAll(all, outstanding, seconds);
    const alone = await owner.load({ outstanding, seconds });
    const killing = sleep(100).then(owner.kill);
    const [survivors] = await Promise.all([loadAll(others, outstanding, 1), killing]);
    return {
      "the owner alone, calls/s": alone.rate,
      ...figuresOf("four processes", together),
      "four / one": sum(together.map(({ rate }) => rate)) / alone.rate,
      "start, ms": startMs,
      "longest call in a takeover, ms": Math.max(...survivors.map(({ longestMs }) => longestMs)),
    };
  });
}

function ofOpen(run: (trial: Trial) => Promise<Figures>): Case {
  return { contestants: ["direct", "url"], run };
}
