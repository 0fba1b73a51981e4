import { describeOutcome } from "../../difference.ts";
import { decodeOutcome, describeInput, explainMismatch, hasThrown, mismatchOf, type Outcome } from "./outcome.ts";
import type { LoggedCommand } from "./replay.ts";
import { Violation } from "./violation.ts";

// Compares the outcome of a command that a deployed machine replays with the one that its client has got.

const SAME_CODE =
  "The machine has the same version, source and options as before, so it must repeat its results. If a module that it " +
  "imports or a variable that it uses has changed, raise version. Otherwise snapshot() or restore() omits part of the state.";

/** The rule for the same code. @param who names the replica. @throws Violation if the outcomes differ. */
export function checkSameResult(logged: LoggedCommand, replayed: Outcome, who: string): void {
  const mismatch = mismatchOf(replayed, logged.outcome);
  if (mismatch === undefined) return;
  const headline = `${nameOf(logged)} has another result after the deploy`;
  throw new Violation("equal results", explainMismatch(headline, [who, "the previous release"], mismatch, SAME_CODE));
}

/** The rule for other code. @throws Violation if only one of the outcomes is an error. */
export function checkSameSuccess(logged: LoggedCommand, replayed: Outcome, advice: string): void {
  if (hasThrown(logged.outcome) === hasThrown(replayed)) return;
  const [one, other] = [describeOutcome(decodeOutcome(logged.outcome)), describeOutcome(decodeOutcome(replayed))];
  const headline = `${nameOf(logged)} ${hasThrown(replayed) ? "throws" : "no longer throws"} when it is replayed`;
  const names = ["before the deploy, it", "in the replay, it"] as const;
  throw new Violation("equal results", explainMismatch(headline, names, { path: "", one, other, detail: "" }, advice));
}

function nameOf({ command, context }: LoggedCommand): string {
  return `the command ${describeInput(command)} of entry ${context.index}`;
}
