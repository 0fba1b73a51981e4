import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { ownModule } from "../../home.ts";
import { hashOfOptions } from "../release/code-hash.ts";
import type { AnyStateMachine, DeclaredMachine, SimpleStateMachine } from "../state-machine.ts";
import { storesState } from "./stores-state.ts";

/** Where an instance of a machine's class comes from. */
export interface Maker {
  readonly Class: object;
  /** The options, of which the constructor gets a copy. */
  readonly options: unknown;
  /** Creates another instance. */
  readonly create: () => AnyStateMachine;
}

const makers = new WeakMap<object, Maker>();

/**
 * Makes a new instance ready for a replica. Only one for which `storesState` holds is changed; see `adopt`.
 * @throws Error as `adopt` does.
 */
export function complete(machine: DeclaredMachine, maker: Maker): AnyStateMachine {
  if (storesState(machine)) {
    loadStoredState().adopt(machine as SimpleStateMachine, maker.Class, hashOfOptions(maker.options));
  }
  makers.set(machine, maker);
  return machine as AnyStateMachine;
}

/** See {@link complete}. Undefined for any other machine, such as one that wraps an instance. */
export function makerOf(machine: object): Maker | undefined {
  return makers.get(machine);
}

type StoredState = typeof import("./stored-state.ts");
let storedState: StoredState | undefined;

/**
 * Loads the encoding and its parser, which other machines never need. Only an instance or a snapshot shows the need, in
 * code that cannot wait. A test runner may have other copies of the modules that this loads, so they must share no state
 * with the rest of flotilla.
 */
export function loadStoredState(): StoredState {
  storedState ??= createRequire(ownModule("home"))(
    fileURLToPath(ownModule("machine/state-field/stored-state")),
  ) as StoredState;
  return storedState;
}
