import type { Contestant, ContestantName } from "./contestants.ts";

/** One run of a case by one contestant. */
export interface Trial {
  readonly contestant: Contestant;
  /** The output of `compile`. */
  readonly compiled: string;
  /** An empty folder that is removed afterwards. */
  readonly directory: string;
  /** Flags for the contestant's Node. */
  readonly execArgv: readonly string[];
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

/** What a trial has measured, by the name of the table's row. */
export type Figures = Readonly<Record<string, number>>;

export interface Case {
  readonly contestants: readonly ContestantName[];
  /** Why it cannot run on this machine. */
  readonly skipped?: string | undefined;
  run(trial: Trial): Promise<Figures>;
}

/** The contestants that are builds of flotilla. */
export const BUILDS: readonly ContestantName[] = ["direct", "url", "before"];
