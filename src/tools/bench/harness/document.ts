/** A value measured once per run: the median of the runs, and their spread. With one run, all are its value. */
export interface Figure {
  /** The middle value of the runs, or the mean of the two in the middle. */
  readonly median: number;
  /** The lowest value of a run. */
  readonly low: number;
  /** The highest value of a run. */
  readonly high: number;
  /** The value of each run, in order. */
  readonly runs: readonly number[];
  /** For a percentile, the fewest samples that a run had. Tables and charts leave it out if they are too few. */
  readonly samples?: number;
}

/** A distribution of measured values, as ascending quantiles: the fraction `part` of the values are at most `value`. */
export interface Distribution {
  /** The unit of the values: milliseconds. */
  readonly unit: "ms";
  /** How many values were measured. */
  readonly count: number;
  /** From the lowest value, at 0, to the highest, at 1. Empty if there are no values. */
  readonly quantiles: readonly (readonly [part: number, value: number])[];
  /**
   * With several runs, `quantiles` pools their values. This has the median of each quantile over the runs instead, and
   * its spread, like a {@link Figure}. It leaves out the quantiles for which a run has too few values.
   */
  readonly medians?: readonly (readonly [part: number, median: number, low: number, high: number])[];
}

/** Something that has spoiled a run. */
export interface Incident {
  /** Its name in a table: "overloaded", "timeouts", "crash", "election", ... */
  readonly kind: string;
  /** How often it occurred. */
  readonly count: number;
  /** Describes the first occurrence. */
  readonly detail: string;
}

/** What the clients saw over the time of a run. Times are in milliseconds since the end of its warm-up. */
export interface Timeline {
  /** The time that each point covers. */
  readonly sliceMs: number;
  /** Ascending in time. A slice has a point for each outcome that its calls had. */
  readonly points: readonly TimelinePoint[];
  /** The faults, in order. */
  readonly faults: readonly {
    /** "crash", "pause", "partition" or "transfer". */
    readonly kind: string;
    /** The role that the peer had. */
    readonly of: "leader" | "follower";
    /** The peer's id. */
    readonly peer: string;
    readonly fromMs: number;
    readonly toMs: number;
    /** The longest time in which no call succeeded, from this fault to the next. */
    readonly withoutServiceMs: number;
  }[];
}

/** The calls with one outcome that were due in one slice of a {@link Timeline}. */
export interface TimelinePoint {
  /** When the slice begins. */
  readonly atMs: number;
  /** A call that has `failed` was not applied. One that is `unknown` has failed too, but may have been applied. */
  readonly outcome: "ok" | "failed" | "unknown";
  readonly count: number;
  /** The longest time from when one of them was due until it ended. */
  readonly maxMs: number;
}

/** One line of a benchmark's table. */
export interface BenchResult {
  /** The name of the benchmark. */
  readonly bench: string;
  /** What was measured: "flotilla", "bare pipeline", "etcd 3.4.23", ... */
  readonly series: string;
  /** What distinguishes this line from the others of its series: peers, outstanding commands, durability, ... */
  readonly parameters: Readonly<Record<string, string | number>>;
  /** The figures by name. A name includes the unit. */
  readonly figures: Readonly<Record<string, Figure>>;
  /** The latencies of all runs. */
  readonly distribution?: Distribution;
  /** The timeline of the first run. Only `nemesis` has one. */
  readonly timeline?: Timeline;
  /** The incidents of all runs, one of each kind. Absent if there were none. */
  readonly incidents?: readonly Incident[];
  /** What a reader must know to understand the figures. */
  readonly notes?: readonly string[];
}

/** A benchmark that was not run, and why. */
export interface Skipped {
  readonly bench: string;
  readonly reason: string;
}

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGib: number;
  readonly system: string;
  /** The type of the file system that holds the stores. */
  readonly disk: string;
  /** The load average when the benchmark began. Always 0 on Windows. */
  readonly load: number;
  /** The largest share of the CPU, from 0 to 1, that other programs used before or after a benchmark, if it is known. */
  readonly busy?: number;
  /** The versions of node, flotilla, lmdb, ... */
  readonly versions: Readonly<Record<string, string>>;
  /** Node's flags, except for those that load modules. */
  readonly flags: readonly string[];
}

/** The document that `--json` writes and `--report` renders. */
export interface BenchDocument {
  readonly format: 1;
  /** When the benchmarks began, as ISO 8601. */
  readonly at: string;
  /** The command line that reproduces the results. */
  readonly command: string;
  readonly machine: Machine;
  readonly results: readonly BenchResult[];
  readonly skipped: readonly Skipped[];
  /** Reasons to distrust all figures, such as a busy machine. */
  readonly warnings?: readonly string[];
}
