import { agreement } from "./agreement.ts";
import { churn } from "./churn.ts";
import { economy } from "./economy.ts";
import { elections } from "./elections.ts";
import { persistence } from "./persistence.ts";
import { scenarioOf } from "./scenario.ts";
import { snapshots } from "./snapshots.ts";

/** The 28 tests of lab 3, which run on any implementation of Raft. */
export const raftScenarios = [...elections, ...agreement, ...economy, ...persistence, ...churn, ...snapshots].map(
  scenarioOf,
);
