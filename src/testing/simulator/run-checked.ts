import { RecordedRaft } from "../../actors/recording/recorded-raft.ts";
import type { RaftFactory } from "../../actors/recording/traced-raft.ts";
import { checkConformance } from "../conformance.ts";
import { MemoryRecord } from "../memory-record.ts";
import { explainRejection } from "../reference/check.ts";
import type { Plan } from "./plan.ts";
import { type RunResult, runPlan, type Simulated } from "./run.ts";
import type { Watcher } from "./world.ts";

export interface RunCheckedOptions {
  /** Whether to record all peers and to check the records against the reference. */
  readonly conformance: boolean;
  /** See `WorldOptions`. */
  readonly compareResults?: boolean | undefined;
  readonly watcher?: Watcher;
}

/**
 * Runs a plan with all checks. If they pass and `conformance` is set, also checks the records against the reference.
 */
export async function runChecked(
  plan: Plan,
  simulated: Simulated,
  { conformance, ...more }: RunCheckedOptions,
): Promise<RunResult> {
  if (!conformance) return await runPlan(plan, simulated, more);
  const records: MemoryRecord[] = [];
  const result = await runPlan(plan, simulated, { ...more, createRaft: recordInto(records) });
  if (result.violation !== undefined) return result;
  const verdict = checkConformance(records.map(({ record }) => record));
  if (verdict.accepted) return result;
  const message = explainRejection(verdict.rejection);
  return { ...result, violation: { check: "conformance", message, atMs: result.seconds * 1_000 } };
}

/** Creates the algorithm for each incarnation of a peer, and adds its record to `records`. */
function recordInto(records: MemoryRecord[]): RaftFactory {
  return (options, stored, reader, clock, tell) => {
    const sink = new MemoryRecord();
    // Reading a peer's clock advances it, so the recorder gets a frozen clock.
    const now = clock.now();
    const raft = new RecordedRaft(options, stored, reader, { now: () => now }, { sink, tell });
    records.push(sink);
    return raft;
  };
}
