import { messageOf } from "../../../../base/errors/thrown.ts";
import { DurableState } from "../../../../cluster/replica/durable-state.ts";
import { restoresGradually } from "../../../../machine/offers.ts";
import { Sessions } from "../../../../machine/sessions.ts";
import type { AnyStateMachine, StateMachine } from "../../../../machine/state-machine.ts";
import type { Origin } from "../checks/origin.ts";
import type { States, WatchedMachine } from "../checks/states.ts";
import { Violation } from "../checks/violation.ts";
import { WatchedDurable } from "../checks/watched.ts";
import { emptyTable } from "../empty-table.ts";
import { warningsAbout } from "../machine-warnings.ts";

type Origins = Readonly<Record<"fullReplay" | "replica", Origin>>;

interface Instance {
  readonly watched: WatchedMachine;
  readonly machine: StateMachine | DurableState;
}

/**
 * The instances of a solo run. The full replay applies only the commands. The replica also answers the queries, and is
 * restored from its snapshots. `States` compares the two as it compares the peers of a cluster.
 */
export class Instances {
  readonly fullReplay: Instance;
  replica: Instance;
  /** The replica before the last restore, whose state is out of date. */
  #retired: Instance;
  readonly #createMachine: () => AnyStateMachine;
  readonly #states: States;
  readonly #wall: () => number;

  /** @param origins where the two instances begin after a deploy. Default: with an empty state. */
  constructor(createMachine: () => AnyStateMachine, states: States, wall: () => number, origins?: Origins) {
    this.#createMachine = createMachine;
    this.#states = states;
    this.#wall = wall;
    this.fullReplay = this.#start("the full replay", origins?.fullReplay);
    this.replica = this.#start("the replica", origins?.replica);
    this.#retired = this.#start("the replica");
  }

  /** Whether a peer would restore its leader's snapshot over an earlier state, and not into a new instance. */
  get restoresInPlace(): boolean {
    const { machine } = this.replica;
    return machine instanceof DurableState || restoresGradually(machine);
  }

  /** Compares the states before an entry. @throws Violation */
  compare(before: number): void {
    this.#states.compare(this.fullReplay.watched, before);
    this.#states.compare(this.replica.watched, before);
  }

  /**
   * Replaces the replica with one that is restored from its snapshot, before an entry.
   * @returns the size of the snapshot in bytes.
   * @throws Violation
   */
  restore(into: "a new instance" | "an earlier state", before: number): number {
    // A restore could hide what a query has changed.
    this.compare(before);
    const source = this.replica;
    this.replica = into === "a new instance" ? this.#create("the replica") : this.#retired;
    this.#retired = source;
    const bytes = this.#transfer(source, this.replica);
    this.#states.compare(this.replica.watched, before);
    return bytes;
  }

  #transfer({ machine: source }: Instance, { watched, machine }: Instance): number {
    const index = this.fullReplay.watched.lastIndex;
    try {
      const chunks = [...(source instanceof DurableState ? source.freeze().pieces : source.snapshot())] as Uint8Array[];
      const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
      watched.beginsAt(index);
      if (machine instanceof DurableState) {
        machine.restore(chunks, Sessions.restore([]), { index, time: this.#wall(), version: machine.version });
        machine.open({ index, version: machine.version });
      } else machine.restore(chunks);
      return bytes;
    } catch (error) {
      const problem = `the snapshot of entry ${index} cannot be taken or restored`;
      throw new Violation("no crash of the code", `${problem}: ${messageOf(error)}`);
    }
  }

  /** An instance with the state of its origin, or else an empty one. */
  #start(who: string, origin?: Origin): Instance {
    if (origin !== undefined) {
      const watched = this.#watch(who);
      const machine = origin.start(who, watched);
      watched.beginsAt(origin.index);
      return { watched, machine };
    }
    const instance = this.#create(who);
    const { machine } = instance;
    if (machine instanceof DurableState) machine.open({ index: 0, version: machine.version });
    return instance;
  }

  /** An instance that is not open yet, if its machine is durable. */
  #create(who: string): Instance {
    const watched = this.#watch(who);
    return { watched, machine: watched instanceof WatchedDurable ? new DurableState(watched, emptyTable()) : watched };
  }

  #watch(who: string): WatchedMachine {
    const watched = this.#states.watch(this.#createMachine(), who, { wall: this.#wall });
    warningsAbout(this.#createMachine, watched.inner);
    return watched;
  }
}
