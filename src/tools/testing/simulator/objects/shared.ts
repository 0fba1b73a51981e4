import type { CallCounts } from "../call-counts.ts";
import type { AttemptChecks } from "./attempt-checks.ts";
import type { CallChecks } from "./call-checks.ts";
import type { CallHistory } from "./call-history.ts";
import type { Ledger } from "./ledger.ts";
import type { SimulatedObject } from "./load.ts";
import type { ObjectPlan, TaskPlan } from "./plan.ts";
import type { Scheduler } from "./scheduler.ts";

export interface Shared {
  readonly object: SimulatedObject;
  readonly plan: ObjectPlan;
  readonly taskPlan: TaskPlan;
  readonly scheduler: Scheduler;
  readonly ledger: Ledger;
  readonly checks: CallChecks;
  readonly attempts: AttemptChecks;
  readonly counts: Record<"commands" | "queries", CallCounts>;
  readonly history: CallHistory;
  /** Called with the methods of each batch. */
  readonly onRun: (methods: readonly string[]) => void;
}
