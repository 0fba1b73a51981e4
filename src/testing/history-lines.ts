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
 * Reads a history of a key-value map from JSON. Each call is an object. The objects may be in any order, one after
 * another or in an array:
 *
 *     {"client":1,"op":"put","key":"k","value":"v","call":100,"return":250,"outcome":"ok"}
 *
 * - `client`: a number or a string.
 * - `call`, `return`: when the call began and ended, in nanoseconds. All clients must use the same clock.
 * - `op`: `put`, `get`, `append`, `delete`, `cas` or `set`. A `set` is a put that names the version that it replaces.
 * - `value`: the argument of `put`, `append`, `set` and `cas`.
 * - `expected`: the value that a `cas` expects; null stands for an absent key.
 * - `version`: of a `set`, the version that it replaces, 0 for an absent key; without it the `set` always puts. Of a
 *   `get` that is `ok`, the version that it read, 0 for an absent key, if known.
 * - `applied`: whether a `cas` or `set` has put its value. Required if the outcome is `ok`.
 * - `output`: what a `get` has read; null stands for an absent key. Of a `cas` that was not applied, the value that was
 *   there instead, if known. Of a `set`, the version that the key has then, if known. Ignored for other operations.
 * - `outcome`: `ok`, `failed` (the call has no effect, now or later) or `unknown`. Default: `ok` if there is a
 *   `return`, otherwise `unknown`. An unknown call may have a `return`, the time when the client gave up.
 *
 * Other fields are ignored. Whole numbers beyond 2^53 become bigints. If times are that large, the digits that all of
 * them begin with are left out.
 *
 * It also reads Jepsen's histories of one register or of independent ones: as EDN, as JSON, or as `jepsen.util` logs
 * them. See "Files that are read" in docs/guides/checking.md.
 *
 * @param input a text, or the bytes of a file: UTF-8 or UTF-16, compressed by gzip or not.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line, if the text cannot be read or is cut off, a field is
 * missing or has a wrong value, an operation is unknown, a call ends before it begins, or a client begins a call before
 * its previous one has ended.
 */
export function parseHistory(input: string | Uint8Array): KeyValueOperation[] {
  return readHistory(input).operations;
}

/** Like {@link parseHistory}, and also returns whether the calls have times. Otherwise line numbers stand for times. */
export function readHistory(input: string | Uint8Array): { operations: KeyValueOperation[]; isTimed: boolean } {
  const calls: LocatedCall<ExactTime>[] = [];
  const events: Event[] = [];
  let hasEvents: boolean | undefined;
  for (const item of readItems(toText(input))) {
    hasEvents ??= isEvent(item);
    if (hasEvents !== isEvent(item)) {
      throw invalidAt(item.line, "whole calls, and halves of calls as Jepsen has them, are mixed: expected one kind");
    }
    if (hasEvents) events.push(...readEvent(item));
    else calls.push(readCall(item));
  }
  const read = hasEvents ? pairEvents(events) : { calls: withNumbers(calls), isTimed: true };
  checkClients(read.calls);
  return { operations: read.calls.map(({ operation }) => operation), isTimed: read.isTimed };
}

/** Formats a history as JSON lines, which `parseHistory` reads. Values that JSON cannot represent come back changed. */
export function formatHistory(history: Iterable<KeyValueOperation>): string {
  let text = "";
  for (const operation of history) text += `${toJsonText(toFields(operation))}\n`;
  return text;
}

function toFields({ client, input, output, call, return: end, outcome }: KeyValueOperation): Fields {
  const { key } = input;
  const told = outcome === "ok" ? outputFields(input, output) : {};
  const times = { call, return: end, outcome };
  switch (input.op) {
    case "get":
    case "delete":
      return { client, op: input.op, key, ...told, ...times };
    case "entry":
      return { client, op: "get", key, ...told, ...times };
    case "put":
    case "append":
      return { client, op: input.op, key, value: input.value, ...told, ...times };
    case "set":
      return { client, op: "set", key, version: input.version, value: input.value, ...told, ...times };
    case "cas": {
      const { op, expected = null, value } = input;
      return { client, op, key, expected, value, ...told, ...times };
    }
    default:
      input satisfies never;
      throw new TypeError(`no operation of a history: ${inspectShort(input)}`);
  }
}

function outputFields({ op }: KeyValueInput, output: unknown): Fields {
  switch (op) {
    case "get":
      return { output: output ?? null };
    case "entry": {
      const { value = null, version = 0 } = (output ?? {}) as { value?: unknown; version?: number };
      return { output: value, version };
    }
    case "set": {
      const { ok, version } = output as { ok: boolean; version?: number };
      return { applied: ok, output: version };
    }
    case "cas": {
      const answer = output as { swapped: boolean; value?: unknown };
      const isTold = !answer.swapped && "value" in answer;
      return { applied: answer.swapped, ...(isTold ? { output: answer.value ?? null } : {}) };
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
        `client ${inspectShort(client)} has two calls at once: that of line ${call.line} begins at ${begin}, ` +
          `and that of line ${before.line} returns at ${end}`,
      );
    }
    previous.set(client, call);
  }
}
