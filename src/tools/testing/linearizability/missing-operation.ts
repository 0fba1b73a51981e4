import { RaftError } from "../../../base/errors/errors.ts";
import { inspectShort } from "../inspect-short.ts";
import { type Model, UNKNOWN } from "./model.ts";

/** What the `step` of a built-in model throws for an operation that it lacks. */
export class MissingOperation extends RaftError {
  constructor(model: string, input: unknown) {
    super("ERR_INVALID_HISTORY", `the model ${model} has no operation ${inspectShort(input)}`);
  }
}

/**
 * Tries an operation on the initial state, since the search may never reach it: it skips failed operations, and those
 * of unknown outcome that it does not need.
 * @throws MissingOperation, also from a built-in model to which `model` delegates.
 */
export function checkSupported<State, Input>(model: Model<State, Input, never>, input: Input): void {
  try {
    model.step(model.init(), input, UNKNOWN);
  } catch (error) {
    // Any other error may be due to a state in which the operation never ran.
    if (error instanceof MissingOperation) throw error;
  }
}
