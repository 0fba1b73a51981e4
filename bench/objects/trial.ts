import { join } from "node:path";
import type { Sample } from "../../src/tools/bench/harness/figures.ts";
import type { LoopTimes } from "../../src/tools/bench/harness/loops.ts";
import type { BurstResult } from "../helpers/burst.ts";
import { type Forked, forkSubject } from "../helpers/subject.ts";
import type { ContestantName, FlotillaSubject, Setup, Subject } from "./subject.ts";
import type { Load } from "./workloads.ts";

export type Figures = Sample["figures"];

export interface Case {
  readonly contestants: readonly ContestantName[];
  /** Why it cannot run on this machine. */
  readonly skipped?: string | undefined;
  run(trial: Trial): Promise<Figures>;
}

/** The contestants that are builds of flotilla. */
export const BUILDS: readonly ContestantName[] = ["direct", "url", "before"];

/** One run of a case by one contestant. Its directory is empty, and is removed afterwards. */
export type Trial = ReturnType<typeof createTrial>;

interface TrialSetting extends LoopTimes, Pick<Setup, "contestant" | "compiled" | "directory"> {
  /** Flags for the contestant's Node. */
  readonly execArgv: readonly string[];
  readonly signal: AbortSignal;
}

type Data = Pick<Setup, "workload" | "size" | "options"> & { readonly directory?: string };

export function createTrial(setting: TrialSetting) {
  const { contestant, compiled, directory, warmUp, seconds } = setting;
  /** Opens flotilla or SQLite in a fresh process. */
  const open = (data: Data): Promise<Forked<FlotillaSubject>> =>
    forkSubject(join(compiled, "subject-process.mjs"), { contestant, compiled, directory, ...data }, setting);
  return {
    ...setting,
    open,
    /** Like `open`, and writes the entries. A failure to do so ends the process. */
    async openFilled(data: Data) {
      const subject = await open(data);
      await subject.fill();
      return subject;
    },
    /** Runs a load for the warm-up, and then for the measurement. */
    async measure(subject: Subject, load: Omit<Load, "seconds">): Promise<BurstResult> {
      await subject.load({ ...load, seconds: warmUp });
      return subject.load({ ...load, seconds });
    },
  };
}
