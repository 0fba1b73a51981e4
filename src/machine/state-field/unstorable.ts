import { exceedsEngine } from "../../encoding/values/exact-copy.ts";
import { Refusal } from "../../encoding/values/refusal.ts";

// Runs the steps that encode a field `state`.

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
    if (error instanceof Refusal) throw error.locate(state, "state", "the state of a machine");
    if (!exceedsEngine(error)) throw error;
    const excess = error.message.includes("string")
      ? "a string, a typed array or an instance whose text exceeds 512 MiB"
      : "more than 16,777,216 objects";
    throw new RangeError(`the state is too large for a snapshot: it has ${excess}. ${BEYOND_STATE}`, { cause: error });
  }
}

/** Runs all steps without a pause. */
export function finish<Result>(steps: Generator<unknown, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
