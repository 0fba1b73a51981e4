import { printed } from "../../../../base/errors/thrown.ts";

/** The names of the simulator's checks. docs/runtime/simulating.md describes what is checked. */
export type CheckName =
  | "election safety"
  | "one vote a term"
  | "asks before it campaigns"
  | "only voters campaign"
  | "configuration follows the log"
  | "one change at a time"
  | "valid members"
  | "log matching"
  | "leader append-only"
  | "leader completeness"
  | "state-machine safety"
  | "committed on a majority"
  | "never goes back"
  | "persist before you answer"
  | "acknowledged stays"
  | "what was saved is there"
  | "each entry once"
  | "each call once"
  | "instance equals its rows"
  | "timers are never early"
  | "tasks follow their calls"
  | "task keys are unique"
  | "only a valid lease counts"
  | "attempts follow the policy"
  | "groups run in order"
  | "handlers do not overlap"
  | "each callback once"
  | "equal state"
  | "equal state after a deploy"
  | "the deploy starts"
  | "equal results"
  | "equal answers"
  | "queries only read"
  | "bounded memory"
  | "lease"
  | "stands by its leader"
  | "steps down without a majority"
  | "sleeps when idle"
  | "wakes for a call"
  | "real-time order"
  | "replies are true"
  | "linearizability"
  | "liveness"
  | "catching up"
  | "every call returns"
  | "no crash of the code"
  | "the machine's own check"
  | "invariant"
  | "determinism"
  | "conformance";

/** A call that a model does not allow. */
export interface RejectedCall {
  readonly kind: "command" | "query";
  /** The entry of the command, or the last entry before the query. */
  readonly entry: number;
}

/** A failed check. */
export class Violation extends Error {
  override readonly name = "Violation";
  readonly check: CheckName;
  readonly rejected?: RejectedCall;
  /** The entry of the command that has failed the check, or the last before such a query. Undefined if none is known. */
  entry: number | undefined;

  constructor(check: CheckName, message: string, rejected?: RejectedCall) {
    super(message);
    this.check = check;
    if (rejected !== undefined) this.rejected = rejected;
    this.entry = rejected?.entry;
  }

  /** Sets {@link entry}. */
  at(entry: number): this {
    this.entry = entry;
    return this;
  }
}

/** The violation for an uncaught exception or an unhandled rejection. */
export function unhandledError(error: unknown): Violation {
  return new Violation("no crash of the code", `an unhandled error would end a real thread: ${printed(error)}`);
}

/** @throws Violation unless `condition` holds. */
export function expectThat(condition: boolean, check: CheckName, message: () => string): asserts condition {
  if (!condition) throw new Violation(check, message());
}

/** Makes a function that runs a check, and reports what that throws before it throws it too. */
export function reportingTo(report: (violation: unknown) => void): (check: () => void) => void {
  return (check) => {
    try {
      check();
    } catch (violation) {
      report(violation);
      throw violation;
    }
  };
}
