import { isDurable } from "../../../machine/loading/load.ts";
import { declarationOf } from "../../../machine/release/versions.ts";
import { storesState } from "../../../machine/state-field/stores-state.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import type { SimulatedDeploy } from "./deploy/check.ts";
import type { SimulatedObject } from "./objects/load.ts";
import type { SimulatedMachine } from "./scenario.ts";

type Undeployed = SimulatedMachine | { readonly object: SimulatedObject };

const UNCHECKED_MODEL =
  "simulation.model of the new machine was never checked, since it cannot begin from the old machine's state. To check it, simulate without from";

/** The warnings of a cluster's run or a solo run, once it has ended. @param found those of its checks. */
export function warningsOfRun(simulated: Undeployed | SimulatedDeploy, found: readonly string[]): string[] {
  return [...("old" in simulated ? untestedInDeploy(simulated) : untestedMigrations(simulated)), ...found];
}

function untestedInDeploy({ old, next }: SimulatedDeploy): string[] {
  const machine = next.createMachine();
  const { version } = declarationOf(machine);
  const warnings = next.workload.model === undefined ? [] : [UNCHECKED_MODEL];
  if (hasMigration(machine) && version === declarationOf(old.createMachine()).version) {
    warnings.push(`migrate() of the new machine was never called, since the old machine has version ${version} too`);
  }
  return warnings;
}

/** Warns of each `migrate` in the simulated code. A run without a deploy calls none of them. */
function untestedMigrations(simulated: Undeployed): string[] {
  if ("object" in simulated) {
    return [...simulated.object.catalog.values()]
      .filter(({ Class, version }) => version > 0 && "migrate" in Class.prototype)
      .map(({ Class }) => neverCalled(Class.name, "docs/objects/testing.md"));
  }
  if (!hasMigration(simulated.createMachine())) return [];
  return [neverCalled("the state machine", '"Simulating a deploy" in docs/runtime/simulating.md')];
}

function hasMigration(machine: AnyStateMachine): boolean {
  return (isDurable(machine) || storesState(machine)) && typeof Reflect.get(machine, "migrate") === "function";
}

function neverCalled(owner: string, guide: string): string {
  const problem = `migrate() of ${owner} was never called, since the simulation ran only one version`;
  return `${problem}. To test it, see ${guide} in the package`;
}
