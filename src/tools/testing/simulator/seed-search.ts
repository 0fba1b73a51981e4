import type { RunResult } from "./run.ts";
import type { createRunner } from "./runner.ts";
import { type SoloStep, soloRunsOf } from "./solo/steps.ts";
import type { RunOutput, Setup } from "./worker.ts";

/** How many seeds are run twice to check that a user's machine is deterministic. */
const SEEDS_RUN_TWICE = 5;

type Runner = ReturnType<typeof createRunner>;

/** See `SimulateOptions`. */
interface SearchOptions {
  readonly solo: boolean | undefined;
  readonly onResult: ((result: RunResult, finished: number) => void) | undefined;
  readonly onSoloProgress: ((finished: number) => void) | undefined;
  readonly first: number;
  readonly last: number;
  readonly maxFailures: number;
  readonly threads: number;
}

interface FailedRun {
  readonly result: RunResult;
  /** The length of a solo run, which names it. */
  readonly solo?: number;
  readonly steps?: readonly SoloStep[] | undefined;
}

/** Plays the runs of a range of seeds, until enough seeds have failed. */
export class SeedSearch {
  /** One result for each finished seed. */
  readonly results: RunResult[] = [];
  readonly soloResults: RunResult[] = [];
  /** The failed runs by seed. */
  readonly failed = new Map<number, FailedRun>();
  /** Whether the workload has a `check`, and no cluster was played. */
  hasUncalledCheck = false;
  /** Whether no run has shown anything of the machine's state. */
  isBlind = true;
  readonly #setup: Setup;
  readonly #runner: Runner;
  readonly #options: SearchOptions;
  /** Whether the module has a workload for solo runs shows only once a thread has loaded it. */
  #hasSolo = true;
  #soloSeeds = 0;

  constructor(setup: Setup, runner: Runner, options: SearchOptions) {
    this.#setup = setup;
    this.#runner = runner;
    this.#options = options;
  }

  /** @returns whether the module has a workload for solo runs. */
  async playSoloRuns(): Promise<boolean> {
    await this.#eachSeed(
      (seed) => this.#playSolo(seed),
      () => this.#hasSolo,
    );
    return this.#hasSolo;
  }

  async playClusters(): Promise<void> {
    this.hasUncalledCheck = false;
    await this.#eachSeed((seed) => this.#playCluster(seed));
  }

  async #eachSeed(play: (seed: number) => Promise<void>, isWanted = () => true): Promise<void> {
    const { first, last, maxFailures, threads } = this.#options;
    let next = first;
    const playSeeds = async () => {
      while (isWanted() && next <= last && this.failed.size < maxFailures) {
        const seed = next;
        next++;
        await play(seed);
      }
    };
    await Promise.all(Array.from({ length: Math.max(1, threads) }, playSeeds));
  }

  async #playSolo(seed: number): Promise<void> {
    const lengths = soloRunsOf(seed, this.#setup.plan.forMs);
    for (const solo of lengths) {
      const { result, steps, hasNoSolo, hasCheck, isBlind } = await this.#runner.run({ seed, reduction: { solo } });
      if (hasNoSolo) {
        this.#hasSolo = false;
        return;
      }
      if (hasCheck) this.hasUncalledCheck = true;
      if (!isBlind) this.isBlind = false;
      this.soloResults.push(result);
      if (result.violation !== undefined) {
        this.failed.set(seed, { result, solo, steps });
        this.#finish(result);
        return;
      }
      if (this.#options.solo && solo === lengths.at(-1)) this.#finish(result);
    }
    this.#soloSeeds++;
    this.#options.onSoloProgress?.(this.#soloSeeds);
  }

  async #playCluster(seed: number): Promise<void> {
    if (this.failed.has(seed)) return;
    const twice = this.#setup.machine.module !== undefined && seed - this.#options.first < SEEDS_RUN_TWICE;
    const output = await this.#runner.run({ seed });
    if (!output.isBlind) this.isBlind = false;
    const result = twice ? await runAgain(this.#runner, seed, output) : output.result;
    if (result.violation !== undefined) this.failed.set(seed, { result });
    this.#finish(result);
  }

  #finish(result: RunResult): void {
    this.results.push(result);
    this.#options.onResult?.(result, this.results.length);
  }
}

/** Runs a seed a second time, if it must repeat. The result has a violation if the two runs differ. */
async function runAgain({ run }: Runner, seed: number, { result: one, mustRepeat }: RunOutput): Promise<RunResult> {
  if (!mustRepeat || one.violation !== undefined) return one;
  const { result: other } = await run({ seed, conformance: false });
  if (other.fatalStep !== undefined || other.hash === one.hash) return other;
  const message =
    `seed ${seed} was run twice, with the different hashes ${one.hash} and ${other.hash}: the cause is ` +
    "nondeterminism. Does the workload keep state or draw random numbers of its own, or does a query or a snapshot " +
    "use process.hrtime() or node:crypto?";
  return { ...one, violation: { check: "determinism", message, atMs: one.seconds * 1_000 } };
}
