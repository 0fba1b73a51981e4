import type { Json } from "../../../encoding/values/format.ts";
import type { StateRecord } from "../../../machine/offers.ts";
import { QUEUE_MARK, queueIn, SINGLETON } from "../common/object-names.ts";
import { identityAt } from "../events/identity.ts";
import { type Gap, positionOf } from "../store/events/positions.ts";
import type { HistoryStatus } from "../store/history/format.ts";
import {
  callbackKey,
  handoutPrefix,
  PAUSE_PREFIX,
  RATE_PREFIX,
  RECEIPT_PREFIX,
  ROW_PREFIX,
  TIMER_PREFIX,
} from "../store/keys.ts";
import type { Callback, Consumer, EventPage, Head, Receipt, StoredIndex, Task } from "../store/protocol.ts";
import { ERASED_EVENT, eventsAfter, HEAD, HISTORY_STATUS } from "../store/protocol.ts";
import { rowsByObject, splitKey } from "../store/records.ts";
import type { Handout, StoredRate } from "../store/work/rates.ts";
import type { StoredTimer } from "../store/work/timers.ts";
import { FIRST_OBJECT } from "./data-kind.ts";
import { historyLines, withLatestEntries } from "./history-lines.ts";
import {
  type CallbackLine,
  type EventLine,
  EXPORT_FORMAT,
  type Line,
  type ObjectLine,
  type RateLine,
  type TaskLine,
  type TimerLine,
} from "./lines.ts";
import { addressOf, lineOfRows } from "./object-line.ts";
import type { StoredObjects } from "./stored-objects.ts";

/** All lines of an export. Commit leases and staged commits are left out: they belong to running executors. */
export async function* exportLines(stored: StoredObjects): AsyncGenerator<Line> {
  const { peers, began } = stored;
  const { lastEvent, gaps } = await positionsOf(stored);
  const history = await stored.ask<HistoryStatus>(HISTORY_STATUS);
  yield {
    type: "flotilla-objects",
    format: EXPORT_FORMAT,
    peers,
    began,
    lastEvent,
    ...(gaps.length > 0 && { gaps }),
    ...(history.last > 0 && { lastEntry: history.last }),
    ...(history.gaps.length > 0 && { entryGaps: history.gaps }),
  };
  for (const { class: className, name, fields, unique, each } of await indexesOf(stored)) {
    yield { type: "index", class: className, name, fields, unique, ...(each !== undefined && { each }) };
  }
  yield* withLatestEntries(stored, history, objectLines(stored));
  yield* historyLines(stored, history);
  yield* timerLines(stored);
  yield* taskLines(stored);
  yield* rateLines(stored);
  for await (const page of stored.records(PAUSE_PREFIX))
    for (const [key] of page) yield { type: "pause", queue: queueIn(key.slice(PAUSE_PREFIX.length)) };
  yield* receiptLines(stored);
  for (let after = 0; ;) {
    const page = await stored.ask<EventPage>(eventsAfter(after));
    const { first, events, objects } = page;
    if (events.length === 0) break;
    for (const [at, text] of events.entries()) {
      const time = page.times?.[at] ?? null;
      const address = addressOf(objects[at] as string);
      yield { type: "event", ...address, ...identityAt(page, at), ...(time !== null && { time }), ...contentOf(text) };
    }
    after = first + events.length - 1;
  }
  for (const { name, position } of await consumersOf(stored)) yield { type: "consumer", name, position };
  yield { type: "end" };
}

function contentOf(text: string): Pick<EventLine, "event" | "shared" | "isErased"> {
  if (text === ERASED_EVENT) return { isErased: true };
  const [event, sharing] = parseCopy(text);
  return { event, ...sharing };
}

/** The number and the position of the latest event, and the gaps in the positions. */
export async function positionsOf(
  stored: StoredObjects,
): Promise<{ last: number; lastEvent: number; gaps: readonly Gap[] }> {
  const { last, gaps } = await stored.ask<EventPage>(eventsAfter(undefined));
  return { last, lastEvent: positionOf(gaps, last), gaps };
}

export async function indexesOf(stored: StoredObjects): Promise<StoredIndex[]> {
  const { indexes = [] } = await stored.ask<Head>(HEAD);
  return indexes.filter(({ phase }) => phase !== "dropping");
}

/** The lines of all objects, or of one. */
export async function* objectLines(stored: StoredObjects, only?: string): AsyncGenerator<ObjectLine> {
  for await (const { object, rows } of rowsByObject(stored.records(prefixOf(ROW_PREFIX, only))))
    yield lineOfRows(object, rows);
}

/** The lines of all timers, or of those of one object. */
export async function* timerLines(stored: StoredObjects, only?: string): AsyncGenerator<TimerLine> {
  for await (const page of stored.records(prefixOf(TIMER_PREFIX, only))) {
    for (const [name, stored] of page) {
      const [object, key] = splitKey(TIMER_PREFIX, name);
      if (object.startsWith(QUEUE_MARK)) continue;
      const [order, { method, given, at, due, ...rest }] = stored as StoredTimer;
      const [values, sharing] = parseCopy(given);
      yield {
        type: "timer",
        ...addressOf(object),
        key,
        method,
        arguments: values,
        ...sharing,
        at,
        due,
        order,
        ...rest,
      };
    }
  }
}

async function* taskLines(stored: StoredObjects): AsyncGenerator<TaskLine> {
  const lineOf = async ([object, method, others]: Callback, key: string): Promise<CallbackLine> => {
    const [values, sharing] = parseCopy(others);
    const marker = callbackKey(object, key);
    const [first] = await stored.ask<StateRecord[]>({ ask: "records", prefix: marker, from: "" });
    return {
      ...addressOf(object),
      method,
      arguments: values,
      ...sharing,
      ...(first?.[0] !== marker && { isDropped: true }),
    };
  };
  for await (const page of stored.records(TIMER_PREFIX + QUEUE_MARK)) {
    for (const [name, record] of page) {
      const [object, key] = splitKey(TIMER_PREFIX, name);
      const [order, { method: _method, given, lease, onSuccess, onFailure, ...rest }] = record as readonly [
        number,
        Task,
      ];
      const [input, sharing] = parseCopy(given);
      yield {
        type: "task",
        queue: queueIn(object),
        key,
        input,
        ...sharing,
        order,
        ...rest,
        ...(lease !== undefined && { due: rest.at }),
        ...(onSuccess && { onSuccess: await lineOf(onSuccess, key) }),
        ...(onFailure && { onFailure: await lineOf(onFailure, key) }),
      } as TaskLine;
    }
  }
}

/** The rates of the queues. */
export async function* rateLines(stored: StoredObjects): AsyncGenerator<RateLine> {
  for await (const page of stored.records(RATE_PREFIX)) {
    for (const [key, rate] of page) {
      const [object, { max, perMs }] = [key.slice(RATE_PREFIX.length), rate as StoredRate];
      const handouts: Handout[] = [];
      for await (const some of stored.records(handoutPrefix(object)))
        for (const [, one] of some) handouts.push(one as Handout);
      yield { type: "rate", queue: queueIn(object), max, perMs, handouts };
    }
  }
}

/** The receipts, after the line that lets an import convert those of the object of `replicate`. */
async function* receiptLines(stored: StoredObjects): AsyncGenerator<Line> {
  const { heir } = await stored.ask<Head>(HEAD);
  const [first] = await stored.ask<string[]>(FIRST_OBJECT);
  let owner = first === SINGLETON ? first : heir;
  for await (const page of stored.records(RECEIPT_PREFIX)) {
    if (owner !== undefined && page.length > 0) yield { type: "heir", ...addressOf(owner) };
    owner = undefined;
    for (const [key, receipt] of page) {
      const [expires, literal, text, fingerprint = literal] = receipt as Receipt;
      const [result, sharing] = parseCopy(text);
      yield { type: "receipt", key: key.slice(RECEIPT_PREFIX.length), expires, fingerprint, result, ...sharing };
    }
  }
}

/** Each consumer, the position of the last event that it has handled, and how many events follow that. */
export async function consumersOf(stored: StoredObjects): Promise<{ name: string; position: number; lag: number }[]> {
  const { last, gaps } = await positionsOf(stored);
  const consumers = await stored.ask<Consumer[]>({ ask: "consumers" });
  return consumers.map(({ name, position }) => ({ name, position: positionOf(gaps, position), lag: last - position }));
}

function prefixOf(prefix: string, object: string | undefined): string {
  return object === undefined ? prefix : `${prefix}${object}\0`;
}

/** Splits a text of values/copy.ts. */
function parseCopy(text: string): [value: Json, sharing: { shared?: Json[] }] {
  const [value, ...shared]: Json[] = JSON.parse(text);
  return [value, shared.length > 0 ? { shared } : {}];
}
