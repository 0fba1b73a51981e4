import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { cpuSecondsOf } from "../../src/tools/bench/harness/meter.ts";
import { type Flotilla, loadModule } from "../helpers/build.ts";

export interface TrialSetup {
  /** The entry point of the build that is measured. */
  readonly build: string;
  /** The checkout of this benchmark. */
  readonly checkout: string;
  /** An empty folder. */
  readonly folder: string;
  readonly scale: number;
}

/** Work that is similar to a feature's, and its cost. */
export interface Baseline {
  readonly name: string;
  readonly cpuMs: number;
}

export interface Measurement {
  readonly work: string;
  readonly cpuMs: number;
  readonly baseline: Baseline;
}

/** Programs by name. Each makes the same measurements in the same order, whatever the build. */
export type Cases = Readonly<Record<string, (trial: Trial) => Promise<void>>>;

/** One run of a case: its build, its folder, and what it has measured. */
export class Trial {
  readonly flotilla: Flotilla;
  readonly setup: TrialSetup;
  readonly measurements: Measurement[] = [];

  constructor(flotilla: Flotilla, setup: TrialSetup) {
    this.flotilla = flotilla;
    this.setup = setup;
  }

  /** Scales the size that a case has by default. */
  size(usual: number): number {
    return Math.ceil(usual * this.setup.scale);
  }

  path(name: string): string {
    return join(this.setup.folder, name);
  }

  /** Writes a file. @returns its path. */
  file(name: string, text: string): string {
    writeFileSync(this.path(name), text);
    return this.path(name);
  }

  /** Loads a module of the build, given its path below `src` without the extension. */
  load<Module>(path: string): Promise<Module> {
    return loadModule(this.setup.build, path);
  }

  /** Runs the build's `flotilla` command. Rejects unless its exit code is 0. */
  command(...args: string[]): Promise<unknown> {
    return node(join(dirname(this.setup.build), "cli/main.js"), ...args);
  }

  async baseline(name: string, act: () => unknown): Promise<Baseline> {
    return { name, cpuMs: await cpuMsOf(act) };
  }

  async measure(work: string, baseline: Baseline, act: () => unknown): Promise<void> {
    this.measurements.push({ work, baseline, cpuMs: await cpuMsOf(act) });
  }

  /** Runs the same steps on a reference, which gives the baselines, and then on the subject. */
  async compare(name: string, reference: (step: Step) => Promise<void>, subject: (step: Step) => Promise<void>) {
    const baselines = new Map<string, Baseline>();
    await reference(async (work, act, pids) => void baselines.set(work, { name, cpuMs: await cpuMsOf(act, pids) }));
    await subject((work, act) => this.measure(work, baselines.get(work) as Baseline, act));
  }
}

/** Measures one step of {@link Trial.compare}. `pids` are running processes whose CPU time counts for a reference. */
export type Step = (work: string, act: () => unknown, pids?: readonly number[]) => Promise<void>;

export function node(...args: string[]): Promise<unknown> {
  return promisify(execFile)(process.execPath, args, { maxBuffer: 2 ** 30 });
}

/** The CPU time that `act` takes in this process, in the children that exit meanwhile, and in `pids`. */
async function cpuMsOf(act: () => unknown, pids: readonly number[] = []): Promise<number> {
  const others = () => cpuSecondsOf([process.pid, ...pids], { withChildren: true }) - cpuSecondsOf([process.pid]);
  const [othersBefore, before] = [others(), process.cpuUsage()];
  await act();
  const { user, system } = process.cpuUsage(before);
  // The two readings of this process in `others` can be a tick apart.
  return (user + system) / 1_000 + Math.max(0, others() - othersBefore) * 1_000;
}
