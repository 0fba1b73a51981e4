import type { Totals } from "../../testing/lab-helpers.ts";
import type { Lab } from "./lab.ts";

/** A scenario's resource usage, in the columns that the lab's tester prints. */
export interface LabColumns extends Totals {
  readonly seconds: number;
}

type Part = "3A" | "3B" | "3C" | "3D" | "4A" | "4B" | "4C";

/** One of the tests of the 6.5840 labs. */
export interface Scenario<Toolkit = Lab> {
  /** The name of the test in the lab. */
  readonly name: string;
  /** What is tested, in a few words. */
  readonly title: string;
  readonly part: Part;
  /** The state machine of the peers. Default `log`, whose state is the list of all commands. */
  readonly machine?: "log" | "counter" | "key-value";
  readonly peers: number;
  /** Whether the network drops and delays messages from the beginning. */
  readonly unreliable: boolean;
  /** How many entries a peer applies between two snapshots. Default 0: it takes none. */
  readonly snapshotEvery?: number;
  /**
   * The figures of the course's own solution, from the 2023 handout; for part 4 from the 2022 handout, which has no
   * bytes. Undefined if the handout has no figures.
   */
  readonly mit: Partial<LabColumns> | undefined;
  /** @throws LabError if the scenario fails. */
  readonly run: (lab: Toolkit) => Promise<void>;
}

/** A scenario as it is written. Its name ends with its part. By default it has 3 peers and a reliable network. */
export interface ScenarioSpec<Toolkit = Lab> extends Partial<Omit<Scenario<Toolkit>, "part">> {
  readonly name: `${string}${Part}`;
  readonly title: string;
  readonly run: Scenario<Toolkit>["run"];
}

/** Fills in the defaults. */
export function scenarioOf<Toolkit>(spec: ScenarioSpec<Toolkit>): Scenario<Toolkit> {
  return { part: spec.name.slice(-2) as Part, peers: 3, unreliable: false, mit: undefined, ...spec };
}
