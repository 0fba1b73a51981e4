import { objectWith } from "../../../base/options/option-types.ts";
import { checkArgument, DESCRIBER } from "../arguments.ts";
import type { Operation } from "../history.ts";
import { inspectShort } from "../inspect-short.ts";
import type { Violation } from "./check.ts";
import { type Model, UNKNOWN } from "./model.ts";

/**
 * The maximum number of operations listed in an explanation. An order shows its last ones, since earlier ones rarely
 * help.
 */
const MAX_LISTED = 8;

/** Describes an operation in a few words. */
export function describeOperation<Input, Output>(
  { input, output, outcome }: Operation<Input, Output>,
  model: Model<never, Input, Output>,
): string {
  const description = model.describe?.(input, outcome === "ok" ? (output as Output) : UNKNOWN);
  if (description !== undefined) return description;
  const isAnswered = outcome === "ok" && output !== undefined;
  return isAnswered ? `${inspectShort(input)} → ${inspectShort(output)}` : inspectShort(input);
}

/** Explains in a few lines of text why a partition's history is not linearizable. */
export function explain<State, Input, Output>(
  violation: Violation<Input, Output>,
  model: Model<State, Input, Output>,
): string {
  checkArgument("explain: violation", violation, objectWith("one of a result's violations", "culprit"));
  checkArgument("explain: model", model, DESCRIBER);
  const { partition, culprit, completed, order, state, prefix, isShortest } = violation;
  const describeLine = (operation: Operation<Input, Output>) =>
    `  client ${operation.client}: ${describeOperation(operation, model as Model<never, Input, Output>)}, ${span(operation, end)}`;
  const listed = order.slice(-MAX_LISTED);
  const done = new Set(order);
  const open = prefix.filter((operation) => operation !== culprit && !done.has(operation));
  const end = culprit.return ?? culprit.call;
  return [
    `${partition === undefined ? "" : `${partition}: `}no order explains the first ${completed} answers` +
      `${isShortest ? "" : " (fewer may suffice)"}. The history is legal without the last of them:`,
    describeLine(culprit),
    listed.length === 0
      ? `No operation is possible in the initial state ${state}.`
      : `The longest order that was found ends with${listed.length < order.length ? ` (${order.length - listed.length} before)` : ""}`,
    ...listed.map(describeLine),
    ...(listed.length === 0
      ? []
      : [`and leaves the state ${state}.${open.length === 0 ? "" : " No place was found for"}`]),
    ...open.slice(0, MAX_LISTED).map(describeLine),
    ...(open.length > MAX_LISTED ? [`  and ${open.length - MAX_LISTED} more`] : []),
    "",
  ].join("\n");
}

function span({ call, return: end, outcome }: Operation<unknown, unknown>, now: number): string {
  if (outcome !== "ok" || end === undefined) return `from ${call} ns, outcome unknown`;
  return end > now ? `from ${call} ns, not returned yet` : `${call} to ${end} ns`;
}
