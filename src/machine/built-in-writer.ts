import type { StateWriter } from "./state-machine.ts";

/** The keys of the methods behind the functions of this module. */
export const BLIND_DELETE: unique symbol = Symbol.for("flotilla.erase");
export const INSERT: unique symbol = Symbol.for("flotilla.insert");
export const PUT_TEXT: unique symbol = Symbol.for("flotilla.putText");
export const DEFER: unique symbol = Symbol.for("flotilla.defer");

/**
 * The writer that the runtime passes to a durable state machine. Its further methods are for the built-in state
 * machines only, since nothing checks their preconditions.
 */
export interface BuiltInWriter extends StateWriter {
  [BLIND_DELETE](key: string): void;
  [INSERT](key: string, value: unknown): void;
  [PUT_TEXT](key: string, text: string): void;
  [DEFER](write: (state: StateWriter) => void): void;
}

/** Deletes a key without a read. `delete` reads the store to report whether the key existed. */
export function blindDelete(state: StateWriter, key: string): void {
  (state as BuiltInWriter)[BLIND_DELETE](key);
}

/**
 * Like `put`, for a key that is known to be absent. If it is deleted before the next write-back, the store never sees
 * it.
 */
export function insert(state: StateWriter, key: string, value: unknown): void {
  (state as BuiltInWriter)[INSERT](key, value);
}

/**
 * Like `put`, but the text is encoded by the next write-back, and not at all if it is overwritten before then.
 * @param text must be well-formed and within the size limit of values. It is retained, so it should not be a slice of a
 * much longer string.
 */
export function putText(state: StateWriter, key: string, text: string): void {
  (state as BuiltInWriter)[PUT_TEXT](key, text);
}

/**
 * Defers the rest of a command's writes until its result has been sent, so that the client can proceed meanwhile. They
 * are applied before any other access to the state, so no reader observes the delay.
 * @param write must not throw, read the state or take long. The command must not use the state after this call.
 */
export function defer(state: StateWriter, write: (state: StateWriter) => void): void {
  (state as BuiltInWriter)[DEFER](write);
}
