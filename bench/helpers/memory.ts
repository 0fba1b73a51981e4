import { sum } from "../../src/base/quantiles.ts";
import { procNumber } from "../../src/tools/bench/harness/meter.ts";

/** The resident memory of processes without mapped files, such as LMDB's. */
export function anonymousMb(pids: readonly number[]): number {
  return (sum(pids.map((pid) => procNumber(`${pid}/status`, /^RssAnon:\s*(\d+)/m))) * 1_024) / 1e6;
}
