import { objectWith } from "../../base/options/option-types.ts";
import { checkArgument, HISTORY } from "./arguments.ts";
import type { ClientId } from "./history.ts";
import { type CallField, readCall } from "./history-file/calls.ts";
import { readItems } from "./history-file/items.ts";
import { type Event, isEvent, pairEvents, readEvent } from "./history-file/jepsen-events.ts";
import type { ExactTime, KeyValueOperation, LocatedCall } from "./history-file/operation.ts";
import { invalidAt } from "./history-file/scanner.ts";
import { toText } from "./history-file/text.ts";
import { withNumbers } from "./history-file/times.ts";
import { inspectShort } from "./inspect-short.ts";
import { toJsonText } from "./json-text.ts";
import type { KeyValueInput } from "./linearizability/key-value.ts";

type Fields = Readonly<Partial<Record<CallField, unknown>>>;

/**
 * Parses the history of a key-value map from JSON. Each call is one object. The objects may be in any order, either
 * concatenated or in an array:
 *
 * `{"client":1,"op":"put","key":"k","value":"v","call":100,"return":250,"outcome":"ok"}`
 *
 * - `client`: a number or a string.
 * - `call`, `return`: when the call began and ended, in nanoseconds. All clients must use the same clock.
 * - `op`: `put`, `get`, `append`, `increment`, `expire`, `delete`, `cas` or `set`. A `set` is a put that is conditional
 *   on the key's version.
 * - `value`: the argument of `put`, `append`, `increment`, `set` and `cas`.
 * - `ttlMs`: the lifetime that a write gives its key. An `expire` without it removes the deadline.
 * - `expected`: the value that a `cas` expects; null means an absent key.
 * - `version`: for a `set` or `expire`, the expected version, or 0 for an absent key; if omitted, there is no condition.
 *   For a `get` that is `ok`, optionally the version that it read, or 0 for an absent key.
 * - `expiresAt`: for a `get` with a `version`, optionally the deadline that it read; null means none.
 * - `applied`: whether a `cas`, `set` or `expire` took effect. Required if the outcome is `ok`.
 * - `output`: the value that a `get` read; null means an absent key. For a `cas` that was not applied, optionally the
 *   value that it found. For a `set`, optionally the key's version afterwards. For an `increment`, its result. Ignored
 *   for other operations.
 * - `outcome`: `ok`, `failed` (the call has no effect, now or later) or `unknown`. Default: `ok` if there is a
 *   `return`, otherwise `unknown`. An unknown call may have a `return`: the time when the client abandoned it.
 *
 * Other fields are ignored. Integers beyond 2^53 become bigints. If times are that large, their common leading digits
 * are dropped.
 *
 * Also parses Jepsen histories of one register or of independent registers: as EDN, as JSON, or as logged by
 * `jepsen.util`. See "Files that are read" in docs/runtime/checking.md.
 *
 * @param input text, or the bytes of a file in UTF-8 or, with a byte order mark, UTF-16, optionally gzipped.
 * @throws RaftError `ERR_INVALID_HISTORY`, with the line number, if the text is malformed or truncated, a field is
 * missing or invalid, an operation is unknown, a call ends before it begins, or two calls of one client overlap.
 */
export function parseHistory(input: string | Uint8Array): KeyValueOperation[] {
  checkArgument("parseHistory: input", input, objectWith("the text or the bytes of a file", "length"));
  return readHistory(input).operations;
}

/**
 * Like {@link parseHistory}, but also reports whether the calls have timestamps. If not, line numbers serve as times.
 */
export function readHistory(input: string | Uint8Array): { operations: KeyValueOperation[]; isTimed: boolean } {
  const calls: LocatedCall<ExactTime>[] = [];
  const events: Event[] = [];
  let hasEvents: boolean | undefined;
  for (const item of readItems(toText(input))) {
    hasEvents ??= isEvent(item);
    if (hasEvents !== isEvent(item)) {
      throw invalidAt(
        item.line,
        "complete calls are mixed with Jepsen's invocation and completion events: expected one kind",
      );
    }
    if (hasEvents) events.push(...readEvent(item));
    else calls.push(readCall(item));
  }
  const read = hasEvents ? pairEvents(events) : { calls: withNumbers(calls), isTimed: true };
  checkClients(read.calls);
  return { operations: read.calls.map(({ operation }) => operation), isTimed: read.isTimed };
}

/**
 * Formats a history as JSON lines, which {@link parseHistory} reads. Values that JSON cannot represent do not survive
 * the round trip.
 * @throws TypeError if an operation is not one of the key-value map's.
 */
export function formatHistory(history: Iterable<KeyValueOperation>): string {
  checkArgument("formatHistory: history", history, HISTORY);
  let text = "";
  for (const operation of history) text += `${toJsonText(toFields(operation))}\n`;
  return text;
}

function toFields({ client, input, output, call, return: end, outcome }: KeyValueOperation): Fields {
  const { key } = input;
  const outputs = outcome === "ok" ? outputFields(input, output) : {};
  const times = { ...("ttlMs" in input && { ttlMs: input.ttlMs }), call, return: end, outcome };
  switch (input.op) {
    case "get":
    case "delete":
      return { client, op: input.op, key, ...outputs, ...times };
    case "entry":
      return { client, op: "get", key, ...outputs, ...times };
    case "put":
    case "append":
      return { client, op: input.op, key, value: input.value, ...outputs, ...times };
    case "increment":
      return { client, op: input.op, key, value: input.by, ...outputs, ...times };
    case "expire":
      return { client, op: input.op, key, version: input.version, ...outputs, ...times };
    case "set":
      return { client, op: "set", key, version: input.version, value: input.value, ...outputs, ...times };
    case "cas": {
      const { op, expected = null, value } = input;
      return { client, op, key, expected, value, ...outputs, ...times };
    }
    default:
      input satisfies never;
      throw new TypeError(`not a key-value operation: ${inspectShort(input)}`);
  }
}

function outputFields({ op }: KeyValueInput, output: unknown): Fields {
  switch (op) {
    case "get":
      return { output: output ?? null };
    case "increment":
      return { output };
    case "expire":
      return { applied: output };
    case "entry": {
      const { value = null, version = 0, expiresAt } = (output ?? {}) as Fields;
      return { output: value, version, expiresAt };
    }
    case "set": {
      const { ok, version } = output as { ok: boolean; version?: number };
      return { applied: ok, output: version };
    }
    case "cas": {
      const answer = output as { swapped: boolean; value?: unknown };
      const hasValue = !answer.swapped && "value" in answer;
      return { applied: answer.swapped, ...(hasValue ? { output: answer.value ?? null } : {}) };
    }
    default:
      return {};
  }
}

/** Checks that no client begins a call before its previous one has ended, as far as the ends are known. */
function checkClients(calls: readonly LocatedCall[]): void {
  const previous = new Map<ClientId, LocatedCall>();
  for (const call of [...calls].sort((one, other) => one.operation.call - other.operation.call)) {
    const { client, call: begin } = call.operation;
    const before = previous.get(client);
    const end = before?.operation.return;
    if (before !== undefined && end !== undefined && end > begin) {
      throw invalidAt(
        Math.max(before.line, call.line),
        `client ${inspectShort(client)} has overlapping calls: the one on line ${call.line} begins at ${begin}, ` +
          `and the one on line ${before.line} returns at ${end}`,
      );
    }
    previous.set(client, call);
  }
}
