import { inspect } from "node:util";
import { equalBytes } from "../../../../base/bytes/bytes.ts";
import { type Applied, answerQuery } from "../../../../machine/apply.ts";
import { decode, decodeResults, encodeResults } from "../../../../machine/codec/codec.ts";
import { compareOutcomes, type Mismatch } from "../../difference.ts";

/** What a call to a machine returned or threw. It is encoded at once, so later calls cannot change it. */
export type Outcome = Uint8Array;

/** How MessagePack begins an array of one value, which is the outcome of a call that returned. */
const ONE_RESULT = 0x91;

/** How the error begins that a client gets for a result that cannot be encoded. */
export const WAS_APPLIED = "it was applied, but ";

/** Makes a call to a machine. An error keeps its plain fields, which only a model reads. */
export function outcomeOf(call: () => unknown): Outcome {
  const applied = answerQuery({ query: call }, undefined);
  return outcomeFrom(applied, applied.threw?.fields);
}

/** Encodes the outcome of a call that has been made. An error keeps its name and message, and gets these fields. */
export function outcomeFrom(applied: Applied, fields?: Uint8Array): Outcome {
  if (applied.threw === undefined) return encodeResults([applied]);
  // Stacks differ between replicas, and are slow to format.
  const { name, message } = applied.threw;
  return encodeResults([{ result: undefined, threw: { name, message, ...(fields && { fields }) } }]);
}

/** The error that a client would receive, if any. A result is not decoded. */
export function thrownIn(outcome: Outcome): Applied["threw"] {
  return outcome[0] === ONE_RESULT ? undefined : decodeOutcome(outcome).threw;
}

/** An outcome as a client would receive it. */
export function decodeOutcome(outcome: Outcome): Applied {
  return decodeResults(outcome)[0] as Applied;
}

/** How two outcomes differ; undefined if they are equal. */
export function mismatchOf(one: Outcome, other: Outcome): Mismatch | undefined {
  return equalBytes(one, other) ? undefined : compareOutcomes(decodeOutcome(one), decodeOutcome(other));
}

/** A command whose result cannot be encoded has succeeded, although its client gets an error. */
export function hasThrown(outcome: Outcome): boolean {
  return thrownIn(outcome)?.message.startsWith(WAS_APPLIED) === false;
}

/** An encoded command or query, shortened to one line. */
export function describeInput(encoded: Uint8Array): string {
  const limits = { depth: 4, maxStringLength: 100, maxArrayLength: 10 };
  return inspect(decode(encoded), { ...limits, compact: true, breakLength: Number.POSITIVE_INFINITY });
}

/** The message of a mismatch: what differs, both values with their sources, the first field that differs, and the cause. */
export function explainMismatch(headline: string, names: readonly [string, string], found: Mismatch, cause: string) {
  const width = Math.max(...names.map(({ length }) => length));
  const values = [found.one, found.other].map((value, at) => `${names[at]?.padEnd(width)} ${value}`);
  return [`${headline}:`, ...values, found.detail, cause].filter((line) => line !== "").join("\n  ");
}
