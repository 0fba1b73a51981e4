import type { Classes } from "./classes.ts";
import { CopyEncoder, decodeParts } from "./copy.ts";
import { Decoder } from "./decoder.ts";
import { lockOf } from "./encoder.ts";
import type { Lock } from "./format.ts";

// The texts of copy.ts, for a value that must behave after decoding exactly as it did before.

/**
 * Encodes a value that stands alone.
 * @param findLock returns the lock under which an object is stored. Default: the one that it has.
 * @throws Refusal
 */
export function serializeExactly(value: unknown, classes: Classes, findLock = lockOf): string {
  return new ExactEncoder(classes, findLock).stringify(value);
}

/**
 * Decodes what {@link serializeExactly} has returned.
 * @param amend may change the value, before its objects get their locks.
 * @throws TypeError if a codec fails.
 */
export function deserializeExactly(text: string, classes: Classes, amend?: (value: unknown) => void): unknown {
  const shared: object[] = [];
  const decoder = new LateLockingDecoder(classes, (id) => shared[id] as object);
  const value = decodeParts(JSON.parse(text), decoder, shared);
  amend?.(value);
  decoder.applyLocks();
  return value;
}

class ExactEncoder extends CopyEncoder {
  readonly #findLock: typeof lockOf;

  constructor(classes: Classes, findLock: typeof lockOf) {
    super(classes, true);
    this.#findLock = findLock;
  }

  protected override lockOf(value: object): Lock | undefined {
    return this.#findLock(value);
  }
}

class LateLockingDecoder extends Decoder {
  readonly #locks = new Map<object, Lock>();

  protected override lock(target: object, lock: Lock): void {
    this.#locks.set(target, lock);
  }

  applyLocks(): void {
    for (const [target, lock] of this.#locks) super.lock(target, lock);
  }
}
