import { RecordedRaft } from "../../../actors/recording/recorded-raft.ts";
import type { RaftFactory } from "../../../actors/recording/traced-raft.ts";
import { checkConformance } from "../conformance.ts";
import { MemoryRecord } from "../memory-record.ts";
import { explainRejection } from "../reference/check.ts";
import type { Plan } from "./plan.ts";
import { Field, Pulse } from "./pulse.ts";
import { type RunResult, runPlan, type Simulated } from "./run.ts";
import type { ScenarioOptions } from "./scenario.ts";

/** Runs a plan with all checks. If they pass and `conformance` is set, also checks the peers against the reference. */
export async function runChecked(
  plan: Plan,
  simulated: Simulated,
  { conformance, ...more }: ScenarioOptions & { readonly conformance: boolean },
): Promise<RunResult> {
  if (!conformance) return await runPlan(plan, simulated, more);
  const records: MemoryRecord[] = [];
  const result = await runPlan(plan, simulated, { ...more, createRaft: recordInto(records) });
  if (result.violation !== undefined) return result;
  Pulse.current.state[Field.thread] = 0;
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
