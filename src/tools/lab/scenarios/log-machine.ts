import { inspect } from "node:util";
import { isEqual } from "../../../base/is-equal.ts";
import { decode, pack } from "../../../machine/codec/codec.ts";
import { joinRows, readRows } from "../../../machine/codec/rows.ts";
import type { ApplyContext, StateMachine } from "../../../machine/state-machine.ts";

/** A command with its index in the log. */
export type Applied = readonly [index: number, command: unknown];

/**
 * A machine whose state is the list of all applied commands. It reveals a snapshot that loses, repeats or reorders any.
 */
export default class LogMachine implements StateMachine<unknown, undefined, undefined, readonly Applied[]> {
  #applied: Applied[] = [];

  apply(command: unknown, { index }: ApplyContext): undefined {
    this.#applied.push([index, command]);
    return undefined;
  }

  /** Returns the whole state. */
  query(): readonly Applied[] {
    return this.#applied;
  }

  /** The snapshot has the number of commands, and then a record for each. */
  snapshot(): Iterable<Uint8Array> {
    const applied = this.#applied.slice();
    function* records(): Generator<Uint8Array> {
      yield pack(applied.length);
      for (const one of applied) yield pack(one);
    }
    return joinRows(records());
  }

  /**
   * @throws Error unless the snapshot is complete and in order, and begins with all commands that were applied so far.
   */
  restore(chunks: Iterable<Uint8Array>): void {
    const [count, ...applied] = [...readRows(chunks)].map(decode) as [number, ...Applied[]];
    if (count !== applied.length) {
      throw new Error(`a snapshot of ${inspect(count)} commands that holds ${applied.length}`);
    }
    for (const [at, [index]] of applied.entries()) {
      const before = applied[at - 1]?.[0] ?? 0;
      if (!(index > before))
        throw new Error(`a snapshot with the command at ${inspect(index)} after the one at ${before}`);
    }
    for (const [at, one] of this.#applied.entries()) {
      if (isEqual(applied[at], one)) continue;
      throw new Error(`a snapshot with ${inspect(applied[at])} instead of ${inspect(one)}`);
    }
    this.#applied = applied;
  }
}
