import { RaftError } from "../../../../base/errors/errors.ts";
import type { Operation } from "../../history.ts";
import { checkLinearizable, type Violation as Illegal } from "../../linearizability/check.ts";
import { explain } from "../../linearizability/explain.ts";
import type { Model } from "../../linearizability/model.ts";
import { Violation } from "./violation.ts";

/** The step limit for deciding a history. No correct run needs as many, so an undecided history counts as a failure. */
const MAX_STEPS = 20_000_000;

/** @throws Violation unless the history is linearizable. `onIllegal` is called first. */
export async function checkHistory<State, Input, Output>(
  operations: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  onIllegal?: (violations: readonly Illegal<Input, Output>[]) => void,
): Promise<void> {
  // Faults may leave one seed without a result. Whether anything was checked is decided for the whole simulation.
  if (!operations.some(({ outcome }) => outcome === "ok")) return;
  const result = await checkLinearizable(operations, model, { threads: 0, maxSteps: MAX_STEPS }).catch(
    (error: unknown) => {
      // The model throws on a result that this kind of operation never has, which must belong to another call.
      // Or it has returned what is no state.
      if (!(error instanceof RaftError) || !["ERR_INVALID_HISTORY", "ERR_INVALID_OPTION"].includes(error.code))
        throw error;
      throw new Violation("linearizability", error.message);
    },
  );
  if (result.verdict === "ok") return;
  if (result.verdict === "undecided") throw new Violation("linearizability", "the history could not be decided");
  onIllegal?.(result.violations);
  const [first] = result.violations;
  throw new Violation("linearizability", first === undefined ? "" : explain(first, model));
}
