import { types } from "node:util";
import { tagged } from "../../base/errors/error-data.ts";
import type { Warn } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { isObject } from "../../base/is-object.ts";
import { performance } from "../../timers.ts";
import { contractWarning } from "../contract/declarations.ts";
import { Checkpoint, ONLY_READ, type StoringMachine } from "./checkpoint.ts";

/** A small state has at most this many values, and a snapshot of at most this many bytes. */
const MAX_VALUES = 1_000;
const MAX_BYTES = 64 << 10;
/** The share of the time that checks may take. It leaves room below 2 % for the collection of their garbage. */
const SHARE = 0.0125;
/** An idle peer saves up its share of this many milliseconds. */
const SAVED_MS = 2_000;
/** This many checks after a start are not rationed, so that timing does not decide a test. */
const FIRST_CHECKS = 100;

type Undo = (snapshot: Uint8Array) => void;

/**
 * Undoes what a query changes in a small field `state`, and warns once. Under load it checks only some queries, which
 * keeps the peers equal: an undo leaves the state that the other peers have. That would not hold for commands.
 */
export class QueryGuard {
  readonly #warn: Warn;
  readonly #now: () => number;
  /** Only a snapshot clears it, since counting the keys of one huge object takes as long as a heartbeat. */
  #isLarge = false;
  #checks = 0;
  /** The time at which the past checks are paid for. */
  #paidAt = Number.NEGATIVE_INFINITY;
  #hasWarned = false;

  /** @param now real time in milliseconds. */
  constructor(warn: Warn, now: () => number = performance.now) {
    this.#warn = warn;
    this.#now = now;
  }

  /** Passes on the chunks of a snapshot that is being taken or restored, and learns the size of the state from them. */
  *measure(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
    let bytes = 0;
    for (const chunk of chunks) {
      bytes += chunk.byteLength;
      yield chunk;
    }
    this.#isLarge = bytes > MAX_BYTES;
  }

  /**
   * @param answer runs the query. It must not throw, and its result must share nothing with the state.
   * @param undo continues from a snapshot. It throws, and changes nothing, if a codec fails.
   */
  run<Answer>(machine: StoringMachine, answer: () => Answer, undo: Undo): Answer {
    if (this.#isLarge || (this.#checks >= FIRST_CHECKS && this.#now() < this.#paidAt)) return answer();
    const before = this.#charged(() => this.#checkpointOf(machine));
    const answered = answer();
    if (before !== undefined) this.#charged(() => this.#undoChange(before, undo));
    this.#checks++;
    return answered;
  }

  #checkpointOf(machine: StoringMachine): Checkpoint | undefined {
    this.#isLarge = unlessThrown(() => isSmall(machine.state)) !== true;
    const checkpoint = this.#isLarge ? undefined : Checkpoint.of(machine);
    // A codec may hide the size of an instance.
    if (checkpoint !== undefined) this.#isLarge = checkpoint.bytes > MAX_BYTES;
    return checkpoint;
  }

  #undoChange(before: Checkpoint, undo: Undo): void {
    if (!before.hasChanged()) return;
    const change = this.#hasWarned ? undefined : before.describeChange();
    let isUndone = true;
    try {
      undo(before.snapshot);
    } catch {
      isUndone = false;
    }
    if (change === undefined) return;
    this.#hasWarned = true;
    const effect = isUndone
      ? "This was undone, but with a larger state or under load it would stay, and make the peers differ"
      : "A codec has failed to undo this, so the peers now differ";
    this.#warn(tagged(contractWarning(`a query has changed ${change.what}. ${effect}. ${ONLY_READ}`), "query-wrote"));
  }

  #charged<Result>(work: () => Result): Result {
    if (this.#checks < FIRST_CHECKS) return work();
    const began = this.#now();
    const result = work();
    this.#paidAt = Math.max(this.#paidAt, began - SAVED_MS) + (this.#now() - began) / SHARE;
    return result;
  }
}

/** Counts the values of a state up to the limit. Every 64 characters or bytes count as one more. */
function isSmall(state: unknown): boolean {
  const found = new Set<object>();
  let left = MAX_VALUES;
  const count = (value: unknown) => {
    if (typeof value === "string") left -= value.length >>> 6;
    else if (ArrayBuffer.isView(value)) left -= value.byteLength / 64;
    else if (isObject(value)) found.add(value);
    return --left >= 0;
  };
  count(state);
  // The loop also visits the objects that it adds.
  for (const holder of found) if (!partsOf(holder).every(count)) return false;
  return left >= 0;
}

/** Calls no getter of a record, and reads a collection only as far as it is asked to. */
function partsOf(holder: object): IteratorObject<unknown> {
  if (Array.isArray(holder) || types.isSet(holder)) return holder.values();
  if (types.isMap(holder)) return Iterator.concat(holder.keys(), holder.values());
  return Object.keys(holder)
    .values()
    .map((key) => Object.getOwnPropertyDescriptor(holder, key)?.value);
}
