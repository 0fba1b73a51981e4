import type { StateWriter } from "./state-machine.ts";

/** The keys of the methods behind {@link erase} and {@link insert}. */
export const ERASE: unique symbol = Symbol.for("flotilla.erase");
export const INSERT: unique symbol = Symbol.for("flotilla.insert");

/** The writer that the runtime passes to a durable state machine. */
export interface ErasingWriter extends StateWriter {
  [ERASE](key: string): void;
  [INSERT](key: string, value: unknown): void;
}

/** A blind delete for the built-in state machines. `delete` reads the store to report whether the key existed. */
export function erase(state: StateWriter, key: string): void {
  (state as ErasingWriter)[ERASE](key);
}

/** Like `put`, for a key that is known to be absent. If it is erased before the next save, the store never sees it. */
export function insert(state: StateWriter, key: string, value: unknown): void {
  (state as ErasingWriter)[INSERT](key, value);
}
