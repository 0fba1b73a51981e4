import type { StateRange, StateWriter } from "./state-machine.ts";

/** The keys of the methods behind the functions of this module. */
export const BLIND_DELETE: unique symbol = Symbol.for("flotilla.erase");
export const INSERT: unique symbol = Symbol.for("flotilla.insert");
export const PUT_TEXT: unique symbol = Symbol.for("flotilla.putText");
export const PUT_DECODED: unique symbol = Symbol.for("flotilla.putDecoded");
export const GET_STORED: unique symbol = Symbol.for("flotilla.getStored");
export const FIRST_KEYS: unique symbol = Symbol.for("flotilla.firstKeys");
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

/** The overlay's own writer. Only it knows how a value is held, so a wrapper of it lacks these methods. */
export interface OverlayWriter extends BuiltInWriter {
  [PUT_DECODED](key: string, value: unknown, bytes: number): void;
  [GET_STORED](key: string): StoredValue | undefined;
  [FIRST_KEYS](range: StateRange, count: number): string[];
}

/** A value of the state that has been found, but not decoded. Later writes do not change it. */
export interface StoredValue {
  /** Its encoding, which must not be modified. Undefined if it has not been encoded yet. */
  readonly bytes: Uint8Array | undefined;
  /** What `get` would have returned. */
  decode(): unknown;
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
 * Like `putText`, for any value. Until the next write-back, reads return the value itself.
 * @param value must be encodable and within the size limit of values. Nobody may modify it.
 * @param bytes its approximate size.
 */
export function putDecoded(state: StateWriter, key: string, value: unknown, bytes: number): void {
  (state as OverlayWriter)[PUT_DECODED](key, value, bytes);
}

/** Like `get`, for a command that may need only a part of the value. */
export function getStored(state: StateWriter, key: string): StoredValue | undefined {
  return (state as OverlayWriter)[GET_STORED](key);
}

/** The first `count` keys of a range. Unlike `entries`, it reads no further ahead than that, and decodes no values. */
export function firstKeys(state: StateWriter, range: StateRange, count: number): string[] {
  return (state as OverlayWriter)[FIRST_KEYS](range, count);
}

/**
 * Defers the rest of a command's writes until its result has been sent, so that the client can proceed meanwhile. They
 * are applied before any other access to the state, so no reader observes the delay.
 * @param write must not throw, read the state or take long. The command must not use the state after this call.
 */
export function defer(state: StateWriter, write: (state: StateWriter) => void): void {
  (state as BuiltInWriter)[DEFER](write);
}
