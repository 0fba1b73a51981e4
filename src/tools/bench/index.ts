// `flotilla/bench`: the harness of `flotilla bench`, for benchmarks of your own.

export { benchmark } from "./benchmark.ts";
export type { BenchmarkOptions, BenchmarkRun, Combination, ParameterLists } from "./benchmark-options.ts";
export type { BenchResult, Distribution, Figure, Incident, Timeline, TimelinePoint } from "./harness/document.ts";
export type { Latencies } from "./harness/latencies.ts";
export {
  type ClosedLoopOptions,
  closedLoop,
  type LoopOptions,
  type LoopPhase,
  type LoopRun,
  type OpenLoopOptions,
  type OpenLoopRun,
  openLoop,
} from "./harness/loops.ts";
export type { Span } from "./harness/meter.ts";
