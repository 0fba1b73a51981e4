import type { ClientId, OperationOutcome } from "../history.ts";
import type { KeyValueInput } from "../linearizability/key-value.ts";
import { ednOf, isEdnText } from "./edn.ts";
import { type HistoryItem, toClient, toOp, toWhole, toWord, wrongField } from "./fields.ts";
import type { ExactTime, LocatedCall } from "./operation.ts";
import { invalidAt } from "./scanner.ts";
import { timesToNumbers } from "./times.ts";

/** One of Jepsen's events: a process has invoked an operation, or the operation has ended. */
export interface Event {
  readonly line: number;
  readonly type: EventType;
  /** The name of the operation in the key-value map. */
  readonly op: string | undefined;
  readonly process: ClientId;
  readonly key: unknown;
  readonly value: unknown;
  readonly time: ExactTime | undefined;
  readonly index: ExactTime | undefined;
}

/** An operation that a process has invoked, with its end if it has ended. */
interface Call {
  readonly invoked: Event;
  readonly call: number;
  ended: Event | undefined;
  return: number | undefined;
}

type EventType = "invoke" | "ok" | "fail" | "info";
const OUTCOMES: Readonly<Record<EventType, OperationOutcome>> = {
  invoke: "unknown",
  ok: "ok",
  fail: "failed",
  info: "unknown",
};

const OPS = ["get", "put", "cas", "delete"];

/** What the values of a history consist of. */
interface Layout {
  /**
   * Whether each value is a pair of a key and a value, as jepsen.independent writes them. Otherwise there is only one
   * register.
   */
  readonly hasKeys: boolean;
  /** Whether the value in that pair is itself a pair of a version and a value, as in Jepsen's test of etcd. */
  readonly hasVersions: boolean;
}

/** The key of the register, if there is only one. */
const REGISTER = "register";

function isType(word: string | undefined): word is EventType {
  return word !== undefined && Object.hasOwn(OUTCOMES, word);
}

/** Whether an item is one of Jepsen's events, not a whole call. */
export function isEvent({ fields }: HistoryItem): boolean {
  const { call, process, f, type } = fields;
  return call === undefined && (process !== undefined || f !== undefined || isType(toWord(type)));
}

/**
 * Pairs Jepsen's events into calls. Jepsen writes an event when a process invokes an operation, and another when the
 * operation completes: `ok`, `fail` (it definitely did not happen) or `info` (indeterminate).
 *
 * The events are ordered by their times. Without times, they are ordered by their indexes, or else by their lines, and
 * line numbers serve as times.
 * @returns the calls in the order of their invocations, and whether the events have times.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line, if a process has overlapping operations, or completes one
 * that it has not invoked.
 */
export function pairEvents(unordered: readonly Event[]): {
  readonly calls: readonly LocatedCall[];
  readonly isTimed: boolean;
} {
  const isTimed = unordered.every(({ time }) => time !== undefined);
  const events = inOrder(unordered, isTimed);
  const times = timesOf(events, isTimed);
  const calls: Call[] = [];
  const open = new Map<ClientId, Call>();
  events.forEach((event, at) => {
    const { line, type, process } = event;
    const call = open.get(process);
    const time = times[at] ?? 0;
    if (type === "invoke") {
      if (call !== undefined) {
        throw invalidAt(
          line,
          `process ${process} invokes an operation before the one on line ${call.invoked.line} has completed`,
        );
      }
      const invoked = { invoked: event, call: time, ended: undefined, return: undefined };
      calls.push(invoked);
      open.set(process, invoked);
    } else {
      if (call === undefined)
        throw invalidAt(line, `process ${process} completes an operation that it has not invoked`);
      call.ended = event;
      call.return = time;
      open.delete(process);
    }
  });
  const layout = layoutOf(calls.map(({ invoked }) => invoked));
  return { calls: calls.map((call) => toLocated(call, layout)), isTimed };
}

/**
 * Reads one of Jepsen's events.
 * @returns an empty array for an event that is not a client's operation, such as a nemesis event.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line, if the event's workload is not a key-value map.
 */
export function readEvent({ line, fields }: HistoryItem): Event[] {
  const type = toWord(fields.type);
  const { f = fields["op"], process = fields["client"], key, value, time, index } = fields;
  if (!isType(type)) throw wrongField(line, "type", "invoke, ok, fail or info", fields.type);
  if (isEdnText(process) || (typeof process === "string" && /^:|^nemesis$/i.test(process))) return [];
  const client = toClient(process);
  if (client === undefined) throw wrongField(line, "process", "a number or a string", process);
  const op = toOp(f);
  if (op === undefined || !OPS.includes(op)) {
    // The event is purely informational.
    if (type === "info") return [];
    throw wrongField(line, "f", "read, write, cas or delete", f);
  }
  const at = toWhole(time);
  if (time !== undefined && time !== null && at === undefined) {
    throw wrongField(line, "time", "a whole number of nanoseconds (without times the order of the lines counts)", time);
  }
  return [{ line, type, op, process: client, key, value, time: at, index: toWhole(index) }];
}

function inOrder(events: readonly Event[], isTimed: boolean): readonly Event[] {
  const isIndexed = events.every(({ index }) => index !== undefined);
  if (!isTimed && !isIndexed) return events;
  return events.toSorted(
    (one, other) => (isTimed ? compare(one.time, other.time) : 0) || (isIndexed ? compare(one.index, other.index) : 0),
  );
}

function compare(one: ExactTime = 0, other: ExactTime = 0): number {
  return one < other ? -1 : one > other ? 1 : 0;
}

/**
 * The time of each event, as a number. If an operation was invoked after another had ended, its time is at least a
 * nanosecond later, even if the file has equal times: the order of the events is certain.
 */
function timesOf(events: readonly Event[], isTimed: boolean): readonly number[] {
  const rawTimes = events.map(({ time, line }) => (isTimed ? (time ?? line) : line));
  const toNumber = timesToNumbers(rawTimes);
  let now = Number.NEGATIVE_INFINITY;
  let lastEnd = Number.NEGATIVE_INFINITY;
  return events.map(({ type, line }, at) => {
    now = Math.max(now, toNumber(rawTimes[at] ?? 0, line), type === "invoke" ? lastEnd + 1 : now);
    if (type !== "invoke") lastEnd = now;
    return now;
  });
}

/**
 * Recognizes the layout by the invoked operations. An invoked read has no value yet, so a pair in it begins with a key.
 */
function layoutOf(invoked: readonly Event[]): Layout {
  const of = (op: string) => invoked.filter((event) => event.op === op && event.key === undefined);
  const [reads, swaps, writes] = [of("get"), of("cas"), of("put")];
  if (reads.length > 0) {
    const hasKeys = reads.some(({ value }) => isPair(value));
    return { hasKeys, hasVersions: hasKeys && reads.some(({ value }) => isPair(value) && isPair(value[1])) };
  }
  const isKeyed = ({ value }: Event) => isPair(value) && (swaps.length === 0 || isPair(value[1]));
  const telling = swaps.length > 0 ? swaps : writes;
  return { hasKeys: telling.length > 0 && telling.every(isKeyed), hasVersions: false };
}

function isPair(value: unknown): value is readonly [unknown, unknown] {
  return Array.isArray(value) && value.length === 2;
}

function toLocated({ invoked, call, ended, return: end }: Call, layout: Layout): LocatedCall {
  const { line, process: client } = invoked;
  const outcome = OUTCOMES[ended?.type ?? "info"];
  // As in Jepsen, the value of the result replaces the invoked value: some values are known only then.
  const hasResult = ended !== undefined && outcome === "ok" && (ended.value ?? null) !== null;
  const { key, version, value } = split(hasResult ? ended : invoked, layout);
  const input = toInput(invoked, key, version, value);
  const output = outcome === "ok" ? toOutput(input, version, value) : undefined;
  return { line, operation: { client, input, output, call, return: end, outcome } };
}

function split({ line, key, value }: Event, { hasKeys, hasVersions }: Layout) {
  const plain = { version: undefined, value: value ?? null };
  if (key !== undefined) return { key: toKey(key, line), ...plain };
  if (!hasKeys) return { key: REGISTER, ...plain };
  if (!isPair(value)) throw wrongField(line, "value", "a pair of key and value, as in the other events", value);
  const inner = value[1];
  if (!hasVersions) return { key: toKey(value[0], line), version: undefined, value: inner };
  if (!isPair(inner)) throw wrongField(line, "value", "a pair of version and value, as in the other events", inner);
  return { key: toKey(value[0], line), version: toVersion(inner[0], line), value: inner[1] };
}

/**
 * Turns a key into a string. A string stays as it is, unless it could be mistaken for another EDN value. Any other key
 * is written as EDN.
 */
function toKey(key: unknown, line: number): string {
  if (key === null) throw wrongField(line, "value", "a key", key);
  const isPlain = typeof key === "string" && !/^(?:$|[-+]?\d|[:#'"\\[({]|(?:nil|true|false)$)/.test(key);
  return isPlain ? key : ednOf(key);
}

function toVersion(version: unknown, line: number): number | undefined {
  if (version === null) return undefined;
  if (Number.isSafeInteger(version) && (version as number) >= 0) return version as number;
  throw wrongField(line, "value", "a version", version);
}

function toInput({ line, op }: Event, key: string, version: number | undefined, value: unknown): KeyValueInput {
  switch (op) {
    case "get":
      return { op: version === undefined ? "get" : "entry", key };
    case "put":
      if (value === null) return { op: "delete", key };
      return { op: version === undefined ? "put" : "set", key, value };
    case "cas": {
      if (!isPair(value)) throw wrongField(line, "value", "a pair of the old value and the new one", value);
      const [expected, next] = value;
      if (next === null) throw wrongField(line, "value", "a new value that is not nil", value);
      return { op, key, expected: expected ?? undefined, value: next };
    }
    default:
      return { op: "delete", key };
  }
}

function toOutput({ op }: KeyValueInput, version: number | undefined, value: unknown): unknown {
  switch (op) {
    case "get":
      return value;
    case "entry":
      return value === null ? null : { value, version };
    case "cas":
      return { swapped: true };
    case "set":
      return { ok: true, version };
    default:
      return undefined;
  }
}
