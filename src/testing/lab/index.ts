import { keyValue } from "./kv-scenarios.ts";
import { raftScenarios } from "./raft.ts";
import { rsm } from "./rsm.ts";
import { type Scenario, scenarioOf } from "./scenario.ts";

export { runScenario } from "./run.ts";
export type { LabColumns, Scenario } from "./scenario.ts";

/** The tests of the 6.5840 labs. Parts 3A to 3D test Raft, parts 4A to 4C services above it. */
export const scenarios: readonly Scenario[] = [...raftScenarios, ...[...rsm, ...keyValue].map(scenarioOf)];
