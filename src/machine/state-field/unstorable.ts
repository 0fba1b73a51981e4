import { exceedsEngine, PAUSE } from "../../encoding/values/exact-copy.ts";
import { Refusal, searchPath } from "../../encoding/values/refusal.ts";

// Explains why a field `state` cannot be stored.

/** What to use for data that V8 cannot hold in one piece. */
export const BEYOND_STATE = "Keep data of this size in replicated objects, or in the durable map";

/**
 * Passes on the steps that encode `state`.
 * @throws TypeError with the path of a part that cannot be stored; RangeError if the state is too large for V8.
 */
export function* explained<Result>(
  steps: Generator<Uint8Array, Result>,
  state: unknown,
): Generator<Uint8Array, Result> {
  try {
    return yield* steps;
  } catch (error) {
    if (error instanceof Refusal) {
      const path = yield* searchPath(error.value, state, PAUSE);
      throw error.at(`state${path}`, "the state of a machine");
    }
    if (!exceedsEngine(error)) throw error;
    const excess = error.message.includes("string")
      ? "a string, a typed array or an instance whose text exceeds 512 MiB"
      : "more than 16,777,216 objects";
    throw new RangeError(`the state is too large for a snapshot: it has ${excess}. ${BEYOND_STATE}`, { cause: error });
  }
}
