import { RaftError } from "../../../base/errors.ts";
import { processWarning } from "../../../base/process-warning.ts";
import { inspectShort } from "../inspect-short.ts";
import type { NarrowModel } from "./model.ts";
import { isInherited } from "./models.ts";

/** The models that were warned of, with the warning. A simulation checks thousands of histories against one. */
const warned = new WeakMap<object, string>();
export const warningAbout = (model: object) => warned.get(model);

/**
 * A custom model as the search uses it: without the optimizations of a built-in model that no longer hold for it.
 * @param returned receives each `undefined`, `null` and `false` that `step` returns.
 */
export function forSearch<Input, Output>(
  model: NarrowModel<Input, Output>,
  returned: Set<unknown>,
): NarrowModel<Input, Output> {
  const { stateKey, narrow, effectKey } = model;
  return {
    name: model.name,
    init: () => model.init(),
    step(state, input, output) {
      const next = model.step(state, input, output);
      if (next === undefined || isMistakable(next)) returned.add(next);
      return next;
    },
    ...(stateKey && !isInherited(model, "stateKey") && { stateKey: stateKey.bind(model) }),
    ...(effectKey && { effectKey: effectKey.bind(model) }),
    ...(narrow &&
      !isInherited(model, "narrow") && {
        narrow: (operations) => forSearch(narrow.call(model, operations) ?? model, returned),
      }),
  };
}

/** Warns if `step` seems to return `null` or `false` for an impossible output. @param returned see {@link forSearch}. */
export function warnOfMistakenStates(model: NarrowModel<never, never>, returned: ReadonlySet<unknown>): void {
  if (returned.size === 0 || returned.has(undefined) || warned.has(model) || isMistakable(model.init())) return;
  const message =
    `the step of the model ${inspectShort(model.name)} returned ${[...returned].map(String).join(" and ")}, ` +
    "which counts as a legal state, and never undefined. Return undefined if an output is impossible.";
  warned.set(model, message);
  processWarning(new RaftError("ERR_INVALID_OPTION", `checkLinearizable: ${message}`));
}

export function isMistakable(state: unknown): boolean {
  return state === null || state === false;
}
