import { kvLabOf } from "./kv-clients.ts";
import { keyValue } from "./kv-scenarios.ts";
import { versions } from "./kv-versions.ts";
import { raftScenarios } from "./raft.ts";
import { rsm } from "./rsm.ts";
import { type Scenario, type ScenarioSpec, scenarioOf } from "./scenario.ts";

export { runScenario } from "./run.ts";
export type { LabColumns, Scenario } from "./scenario.ts";

const onOwnService = keyValue.map(
  (spec): ScenarioSpec => ({
    ...spec,
    machine: "key-value",
    run: (lab) => spec.run(kvLabOf(lab, spec.unreliable ?? false)),
  }),
);
const inPart = (part: string) => onOwnService.filter(({ name }) => name.endsWith(part));

/** The tests of the 6.5840 labs. Parts 3A to 3D test Raft, parts 4A to 4C services above it. */
export const scenarios: readonly Scenario[] = [
  ...raftScenarios,
  ...[...rsm, ...inPart("4A"), ...versions, ...inPart("4B")].map(scenarioOf),
];
