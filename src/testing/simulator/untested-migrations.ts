import { isDurable } from "../../machine/load.ts";
import type { SimulatedObject } from "./objects/load.ts";
import type { SimulatedMachine } from "./scenario.ts";

/** Warns of each `migrate` in the simulated code. A run has one release from start to end, so it calls none of them. */
export function untestedMigrations(simulated: SimulatedMachine | { readonly object: SimulatedObject }): string[] {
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
  return `migrate() of ${owner} was never called, since a simulation runs only one version. To test it, see ${guide} in the package`;
}
