import { MissingOperation } from "./missing-operation.ts";
import { type Model, UNKNOWN } from "./model.ts";

/** An operation on a counter. */
export type CounterInput = { readonly op: "add"; readonly by: number } | { readonly op: "get" };

/** A counter that begins at 0. A `get` outputs its value. An `add` outputs the value after it, or undefined. */
export const counterModel: Model<number, CounterInput, number | undefined> = {
  name: "counter",
  init: () => 0,
  step(state, input, output) {
    if (input.op !== "add" && input.op !== "get") throw new MissingOperation("counter", input);
    const next = input.op === "add" ? state + input.by : state;
    if (output === UNKNOWN) return next;
    const hasNoOutput = input.op === "add" && output === undefined;
    return hasNoOutput || output === next ? next : undefined;
  },
  // Not `String` itself, which a custom model may use without being derived from this one.
  stateKey: (state) => String(state),
  describe(input, output) {
    const text = input.op === "add" ? `add ${input.by}` : "get";
    return output === UNKNOWN || output === undefined ? text : `${text} → ${output}`;
  },
};
