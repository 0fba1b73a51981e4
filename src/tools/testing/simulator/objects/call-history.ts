import type { Completion, Operation } from "../../history.ts";
import type { AnyCall, ObjectOutput } from "../object-workload.ts";
import type { Execution, TracedCall } from "./call-checks.ts";
import type { Ledger } from "./ledger.ts";

type CallOperation = Operation<AnyCall, ObjectOutput>;

/** The history that the callers of an object observed, to be checked against a model. */
export class CallHistory {
  readonly #ledger: Ledger;
  readonly #now: () => number;
  readonly #operations = new Map<TracedCall, CallOperation>();
  /** The calls of unknown outcome, each with a function that gives the output of an execution. */
  readonly #unknown = new Map<TracedCall, (execution: Execution) => ObjectOutput>();

  /** @param now returns nanoseconds, as the ledger's clock does. */
  constructor(ledger: Ledger, now: () => number) {
    this.#ledger = ledger;
    this.#now = now;
  }

  begin(call: TracedCall, input: AnyCall, outputOf: (execution: Execution) => ObjectOutput): void {
    const client = `${call.app}/${this.#operations.size + 1}`;
    this.#operations.set(call, { client, input, call: this.#now(), outcome: "unknown" });
    this.#unknown.set(call, outputOf);
  }

  /** Ignores calls that are not in the history. */
  end(call: TracedCall, completion: Completion<ObjectOutput>): void {
    const operation = this.#operations.get(call);
    if (operation === undefined || completion.outcome === "unknown") return;
    this.#unknown.delete(call);
    this.#operations.set(call, { ...operation, ...completion, return: this.#now() });
  }

  /**
   * The history at the end of a run. The ledger decides the calls of unknown outcome: each has failed, or has ended when it
   * was committed. That is stricter than leaving them open, which would make the search exponential in long runs.
   */
  operations(): CallOperation[] {
    return Array.from(this.#operations, ([call, operation]): CallOperation => {
      const outputOf = this.#unknown.get(call);
      if (outputOf === undefined) return operation;
      for (const execution of call.executions) {
        const at = execution.commit === undefined ? undefined : this.#ledger.timeOf(execution.commit);
        if (at !== undefined) return { ...operation, outcome: "ok", output: outputOf(execution), return: at };
      }
      return { ...operation, outcome: "failed", return: this.#now() };
    });
  }
}
