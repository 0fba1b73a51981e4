import type { CallCounts } from "./call-counts.ts";
import type { DeployCounts } from "./deploy/plan.ts";
import type { SimulationFailure } from "./investigate.ts";

/** The result of `simulate`. Its counts are those of the clusters, or of the solo runs if no cluster has run. */
export interface SimulationReport {
  /** How many seeds were run. */
  readonly seeds: number;
  /** The total virtual time of all runs, in seconds. */
  readonly seconds: number;
  /** How often processes crashed, by crash point and role: for example `before sweep / leader`. */
  readonly deaths: Readonly<Record<string, number>>;
  /** The outcomes of the clients' commands. A run that deploys counts only those after its deploy. */
  readonly commands: CallCounts;
  /** The outcomes of the clients' queries, counted in the same way. */
  readonly queries: CallCounts;
  /** The deploys of all runs. Present only with `from`. */
  readonly deploys?: DeployCounts;
  /** How many commands and queries the solo runs have made. */
  readonly soloCalls: number;
  /** How many commands the longest solo run has made. Costly runs end early, and later with a longer `forMs`. */
  readonly longestSoloRun?: number;
  /** The seeds that failed, in ascending order. Empty unless the report is that of a {@link SimulationError}. */
  readonly failures: readonly SimulationFailure[];
  /**
   * What the simulation has left untested, each `TypeError` or `ReferenceError` of the machine, and commands that threw
   * after they had changed the field `state`. These are not failures.
   */
  readonly warnings: readonly string[];
}

/** What `simulate` rejects with if a seed has failed. Its message describes the first failure. */
export class SimulationError extends Error {
  override readonly name = "SimulationError";
  readonly code = "ERR_SIMULATION_FAILED";
  /** The whole report, whose `failures` has at least one element. */
  declare readonly report: SimulationReport;

  constructor(report: SimulationReport) {
    super(report.failures.slice(0, 1).map(describeFailure).join());
    // Not enumerable, since a test runner would print all of it below the message.
    Object.defineProperty(this, "report", { value: report });
  }
}

function describeFailure({
  seed,
  result: { violation },
  faults,
  commands = [],
  trace,
  replay,
}: SimulationFailure): string {
  const headline = `seed ${seed}: ${violation?.check}: ${violation?.message}`;
  const advice = `to replay it, run flotilla simulate with your machine and ${replay}`;
  return [headline, ...faults, ...commands, ...trace, advice].join("\n");
}
