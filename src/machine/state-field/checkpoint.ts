import { equalBytes } from "../../base/bytes/bytes.ts";
import { messageOf, unlessThrown } from "../../base/errors/thrown.ts";
import type { SimpleStateMachine, StateMachine } from "../state-machine.ts";
import { type ChangedPath, changedPath } from "./changed-path.ts";
import { loadStoredState, makerOf } from "./instances.ts";
import { storesState } from "./stores-state.ts";

/** What to do about a query that changes the state. */
export const ONLY_READ =
  "A query runs on one peer, so it must only read. Copy before you change, as with toSorted() for sort(), and use get() " +
  "for getOrInsert(). Compute a cached value in apply, or keep it outside the state, in a WeakMap of the module";

/** An instance whose field `state` flotilla stores. */
export type StoringMachine = StateMachine & Pick<SimpleStateMachine, "state">;

/** False also for a machine that wraps such an instance. */
export function isStoringMachine(machine: object): machine is StoringMachine {
  return makerOf(machine) !== undefined && storesState(machine);
}

/**
 * The field `state` at one moment. It has changed exactly if its snapshot has, so an order counts, and its replacement by
 * an equal copy does not.
 */
export class Checkpoint {
  readonly #machine: StoringMachine;
  readonly #snapshot: Buffer;

  private constructor(machine: StoringMachine, snapshot: Buffer) {
    this.#machine = machine;
    this.#snapshot = snapshot;
  }

  /** Undefined if the state cannot be stored, which the peer's snapshots report. */
  static of(machine: StoringMachine): Checkpoint | undefined {
    return unlessThrown(() => new Checkpoint(machine, snapshotOf(machine)));
  }

  get bytes(): number {
    return this.#snapshot.byteLength;
  }

  /** False also if two snapshots of one state differ, as with a codec that adds a serial number. */
  hasChanged(): boolean {
    const now = unlessThrown(() => snapshotOf(this.#machine));
    if (now === undefined) return true;
    if (equalBytes(now, this.#snapshot)) return false;
    return unlessThrown(() => equalBytes(now, snapshotOf(this.#machine))) === true;
  }

  /**
   * Describes what {@link hasChanged} has found. Never throws.
   * @returns a phrase such as `the order of state.users`, and the first step of its path, such as `state.users`.
   */
  describeChange(): { readonly what: string; readonly within: string } {
    const { contentOf } = loadStoredState();
    let changed: ChangedPath;
    try {
      changed = changedPath(contentOf(this.#snapshot), contentOf(snapshotOf(this.#machine)));
    } catch (error) {
      return { what: `state, which can no longer be stored (${messageOf(error)})`, within: "state" };
    }
    const { steps, isReordered } = changed;
    return { what: `${isReordered ? "the order of " : ""}state${steps.join("")}`, within: `state${steps[0] ?? ""}` };
  }

  /** The snapshot of that moment. */
  get snapshot(): Uint8Array {
    return this.#snapshot;
  }
}

function snapshotOf(machine: StoringMachine): Buffer {
  return Buffer.concat([...(machine.snapshot() as Iterable<Uint8Array>)]);
}
