import { types } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { inspectShort } from "../inspect-short.ts";
import type { Model, NarrowModel } from "./model.ts";
import { isInherited } from "./models.ts";

/** A custom model as the search uses it: without the optimizations of a built-in model that no longer hold for it. */
export function forSearch<Input, Output>(model: NarrowModel<Input, Output>): NarrowModel<Input, Output> {
  const { stateKey, narrow, effectKey } = model;
  return {
    name: model.name,
    init: () => model.init(),
    step(state, input, output) {
      const next = model.step(state, input, output);
      const mistake = mistakeIn(model, next);
      if (mistake !== undefined) throw new RaftError("ERR_INVALID_OPTION", mistake);
      return next;
    },
    ...(stateKey && !isInherited(model, "stateKey") && { stateKey: stateKey.bind(model) }),
    ...(effectKey && { effectKey: effectKey.bind(model) }),
    ...(narrow &&
      !isInherited(model, "narrow") && {
        narrow: (operations) => forSearch(narrow.call(model, operations) ?? model),
      }),
  };
}

/**
 * Describes a result of `step` that may stand for an impossible output. As a state, it would make every history legal.
 * Undefined if there is no such doubt.
 */
export function mistakeIn(model: Model<unknown, never, never>, next: unknown): string | undefined {
  const returned = () => `the step of the model ${inspectShort(model.name)} returned ${inspectShort(next)}`;
  if (types.isPromise(next)) return `${returned()}. It must be synchronous.`;
  if (!isDoubtful(model, next)) return undefined;
  const advice = "Return undefined if an output is impossible, and otherwise only the next state";
  return `${returned()}. ${advice}. If this value is a state, wrap all states, as in { value }.`;
}

/** Other checkers' models reject with such values. One counts as a state only if the initial state is of its kind. */
function isDoubtful(model: Model<unknown, never, never>, next: unknown): boolean {
  if (next === null) return model.init() !== null;
  if (next === false) return typeof model.init() !== "boolean";
  return Array.isArray(next) && next.length === 2 && next[0] === false && !Array.isArray(model.init());
}
