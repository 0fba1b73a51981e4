import { checkLinearizable } from "../../../testing/linearizability/check.ts";
import { type KeyValueInput, keyValueModel } from "../../../testing/linearizability/key-value.ts";
import type { LabEvent } from "../events.ts";
import type { Failure } from "../failure.ts";
import { endOf, failureOf, nameOf, type Operation } from "./operation.ts";
import { RULES } from "./rules.ts";
import type { Restoration } from "./servers.ts";
import { explainGet, UNANSWERED } from "./wrong-get.ts";

/** For each key. A count instead of a time, so that a grade does not depend on the machine. */
const MAX_STEPS = 100_000;

/**
 * Finds the first get that no order of the operations explains.
 * @returns what happened, and the position of the event in which the get returned. Undefined if there is no such get.
 */
export async function checkHistory(
  history: readonly Operation[],
  events: readonly LabEvent[],
  restorations: readonly Restoration[],
): Promise<{ failure: Failure; position: number } | "undecided" | undefined> {
  const operations = history.map((operation) => {
    const { number, began, ended, output } = operation;
    const isKnown = ended !== undefined && (operation.op !== "get" || output !== undefined);
    const outcome = isKnown ? ("ok" as const) : ("unknown" as const);
    return {
      client: number,
      input: inputOf(operation),
      output: output || null,
      call: began.position,
      return: ended?.position,
      outcome,
    };
  });
  // Such a run has failed already, since every test waits for its operations.
  if (!operations.some(({ outcome }) => outcome === "ok")) return undefined;
  const result = await checkLinearizable(operations, keyValueModel, { threads: 0, maxSteps: MAX_STEPS });
  if (result.verdict === "undecided") return "undecided";
  const get = result.verdict === "illegal" ? history[Number(result.violations[0]?.culprit.client)] : undefined;
  if (get?.ended === undefined) return undefined;
  const { position } = get.ended;
  return { failure: explainGet(get, history, events.slice(0, position), restorations), position };
}

/** Like {@link checkHistory}, for a write that cannot be in the log. No get shows that if its clerk remembers the value. */
export function checkCommits(history: readonly Operation[]): { failure: Failure; position: number } | undefined {
  const write = history.find(({ op, sawCommit }) => op !== "get" && sawCommit === false);
  if (write === undefined) return undefined;
  const headline = `${nameOf(write)} was acknowledged while it was in no log: no command was committed while it ran.`;
  const cause = write.calls === 0 ? ["The clerk called no server."] : write.reply === undefined ? [UNANSWERED] : [];
  return { failure: failureOf(RULES.committed, [headline, ...cause], [write]), position: endOf(write) };
}

/** The lab's absent key is "", and the model's is null. */
function inputOf({ op, key, value }: Operation): KeyValueInput {
  if (op === "get") return { op, key };
  return op === "put" && value === "" ? { op: "delete", key } : { op, key, value };
}
