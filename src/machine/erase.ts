import type { StateWriter } from "./state-machine.ts";

/** The key of the method behind {@link erase}. */
export const ERASE: unique symbol = Symbol.for("flotilla.erase");

/** The writer that the runtime passes to a durable state machine. */
export interface ErasingWriter extends StateWriter {
  [ERASE](key: string): void;
}

/** A blind delete for the built-in state machines. `delete` reads the store to report whether the key existed. */
export function erase(state: StateWriter, key: string): void {
  (state as ErasingWriter)[ERASE](key);
}
