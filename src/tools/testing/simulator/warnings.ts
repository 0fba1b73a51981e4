import { isDurable } from "../../../machine/load.ts";
import type { SimulatedObject } from "./objects/load.ts";
import type { SimulatedMachine } from "./scenario.ts";

type Simulated = SimulatedMachine | { readonly object: SimulatedObject };

/** The warnings of a cluster's run or a solo run, once it has ended. @param found those of its checks. */
export function warningsOfRun(simulated: Simulated, found: readonly string[]): string[] {
  return [...untestedMigrations(simulated), ...found];
}

/** Warns of each `migrate` in the simulated code. A run has one release from start to end, so it calls none of them. */
function untestedMigrations(simulated: Simulated): string[] {
  if ("object" in simulated) {
    return [...simulated.object.catalog.values()]
      .filter(({ Class, version }) => version > 0 && "migrate" in Class.prototype)
      .map(({ Class }) => neverCalled(Class.name, "docs/guides/testing-objects.md"));
  }
  const machine = simulated.createMachine();
  if (!isDurable(machine) || typeof machine.migrate !== "function") return [];
  return [neverCalled("the state machine", '"Testing a deploy" in docs/guides/testing.md')];
}

function neverCalled(owner: string, guide: string): string {
  const problem = `migrate() of ${owner} was never called, since a simulation runs only one version`;
  return `${problem}. To test it, see ${guide} in the package`;
}
