import { failover } from "./failover.ts";
import { growth } from "./growth.ts";
import type { Bench } from "./harness/bench.ts";
import { withRouting } from "./harness/routing.ts";
import { latency } from "./latency.ts";
import { limit } from "./limit.ts";
import { mix } from "./mix.ts";
import { nemesis } from "./nemesis.ts";
import { reads } from "./reads.ts";
import { recovery } from "./recovery.ts";
import { sequential } from "./sequential.ts";
import { start } from "./start.ts";
import { throughput } from "./throughput.ts";
import { versus } from "./versus.ts";

/** All benchmarks, in the order in which they run. */
export const BENCHES: readonly Bench[] = [
  throughput,
  limit,
  ...[latency, reads, mix, sequential, failover, nemesis, recovery, start, growth].map(withRouting),
  versus,
];
