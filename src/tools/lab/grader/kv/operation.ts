import { Failure } from "../failure.ts";
import { seconds } from "../rows.ts";
import type { Sandbox } from "../sandbox.ts";

/** What a clerk is asked to do. */
export type Input =
  | { readonly op: "get"; readonly key: string; readonly value?: undefined }
  | { readonly op: "put" | "append"; readonly key: string; readonly value: string };

/** A point of a run: its virtual time, and the number of events before it. */
export interface Moment {
  readonly at: number;
  readonly position: number;
}

export function momentOf({ now, events }: Sandbox): Moment {
  return { at: now, position: events.length };
}

/** An operation of a clerk. */
export type Operation = Input & {
  /** Its position in the history. */
  readonly number: number;
  readonly clerk: number;
  readonly began: Moment;
  ended?: Moment;
  /** The result of a get. */
  output?: string;
  /** How many calls the clerk has made for it. */
  calls: number;
  /** Whether any command was committed while it ran. Undefined until it has ended. */
  sawCommit?: boolean;
  /** The last reply that has reached the clerk before the end, and the last index that its server had applied. */
  reply?: { readonly server: number; readonly text: string; readonly applied: number };
};

/** A put or an append. */
export type Write = Operation & { readonly value: string };

const MAX_QUOTED = 70;

/** The index of the event at which an operation completed; Infinity while it is in flight. */
export function endOf({ ended }: Operation): number {
  return ended?.position ?? Number.POSITIVE_INFINITY;
}

/** Quotes a value. Of a long one, the end matters most. */
export function quoted(value: string): string {
  return JSON.stringify(value.length > MAX_QUOTED ? `...${value.slice(-MAX_QUOTED)}` : value);
}

/** Such as `append("a", "x1;")`. */
export function callOf({ op, key, value }: Input): string {
  return `${op}(${quoted(key)}${value === undefined ? "" : `, ${quoted(value)}`})`;
}

/** Such as `clerk 1's get("a")`. */
export function nameOf(operation: Operation): string {
  return `clerk ${operation.clerk}'s ${callOf(operation)}`;
}

/** A failure of the service, which ends with a line for each operation that is involved. */
export function failureOf(
  rule: string,
  lines: readonly string[],
  involved: readonly Operation[],
  peer?: number,
): Failure {
  const sorted = [...new Set(involved)].sort((one, other) => one.number - other.number);
  const message = [...lines, ...sorted.map(lineOf)].join("\n");
  const operations = sorted.map(({ number }) => number);
  return new Failure(message.charAt(0).toUpperCase() + message.slice(1), { rule, peer, file: "kv", operations });
}

function lineOf(operation: Operation): string {
  const { clerk, began, ended, output, reply } = operation;
  const result = output === undefined ? "" : ` returned ${quoted(output)}`;
  const server = reply === undefined ? "" : `, last reply from server ${reply.server}`;
  const end = ended === undefined ? ", not ended" : ` to ${seconds(ended.at)}${server}`;
  return `  clerk ${clerk}: ${callOf(operation)}${result}, from ${seconds(began.at)}${end}`;
}
