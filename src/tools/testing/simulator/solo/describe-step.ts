import { inspect } from "node:util";
import { BEGIN_MS } from "../sim-clock.ts";
import type { SoloStep } from "./steps.ts";

/** The most characters that a line shows of one value. The failure's `steps` have the whole value. */
const MAX_VALUE_LENGTH = 400;

/** One line of a failure's trace. */
export function describeStep(step: SoloStep): string {
  const date = new Date(step.time ?? BEGIN_MS + step.atMs).toISOString();
  const kind = step.byInvariant ? "the invariant's query" : step.kind;
  return `${String(step.index).padStart(7)}  at ${date}  ${kind}${"input" in step ? ` ${describeCall(step)}` : ""}`;
}

/** A command or a query, with its outcome if it has one. */
export function describeCall(step: Pick<SoloStep, "input" | "output" | "threw">): string {
  return `${show(step.input)}${describeOutcome(step)}`;
}

/** What follows a call: " → 5", " threw Error: no", or nothing. */
export function describeOutcome(step: Pick<SoloStep, "output" | "threw">): string {
  return "output" in step ? ` → ${show(step.output)}` : step.threw ? ` threw ${cut(step.threw)}` : "";
}

/** A value in one line of limited length. */
export function show(value: unknown): string {
  const limits = { depth: null, maxStringLength: 100, maxArrayLength: 20 };
  return cut(inspect(value, { ...limits, compact: true, breakLength: Number.POSITIVE_INFINITY }));
}

/** Makes one short line. An error's message may have many, and characters that control a terminal. */
function cut(text: string): string {
  const line = text.replace(/\r?\n\s*/g, " ").replace(/\p{Cc}/gu, (control) => inspect(control).slice(1, -1));
  return line.length <= MAX_VALUE_LENGTH ? line : `${line.slice(0, MAX_VALUE_LENGTH)}…`;
}
