import type { Json } from "../../../encoding/values/format.ts";
import type { StateRecord } from "../../../machine/offers.ts";
import { randomId } from "../common/ids.ts";
import { quote } from "../common/limits.ts";
import { nameOf, queueObject, SINGLETON } from "../common/object-names.ts";
import { forEachLine } from "../state/lines.ts";
import type { KeptEvents, StoredEvent } from "../store/events/event-log.ts";
import { type Gap, numberOf, positionOf } from "../store/events/positions.ts";
import { newIndex } from "../store/indexes/indexes.ts";
import * as keys from "../store/keys.ts";
import {
  type Callback,
  type Consumer,
  ERASED_EVENT,
  type Receipt,
  type StoredIndex,
  type Task,
  VERIFIED,
} from "../store/protocol.ts";
import { expiryKey } from "../store/receipts.ts";
import type { Timeline } from "../store/restore-gaps.ts";
import { mayBeProgress, progressIn } from "../store/work/bulk-step.ts";
import type { QueueSizes } from "../store/work/queue-sizes.ts";
import type { StoredRate } from "../store/work/rates.ts";
import { emptySlot, indexKey, type StoredTimer } from "../store/work/timers.ts";
import { HistoryRecords } from "./history-records.ts";
import type {
  CallbackLine,
  ConsumerLine,
  EventLine,
  HeaderLine,
  HeirLine,
  IndexLine,
  Line,
  ObjectLine,
  PauseLine,
  RateLine,
  ReceiptLine,
  Sharing,
  TaskLine,
  TimerLine,
} from "./lines.ts";
import { rowsOfLine } from "./object-line.ts";

/**
 * Turns the checked lines after an export's header into the records of a store, and checks that they are consistent.
 */
export class LineRecords {
  /** The number of the latest event. */
  readonly #lastEvent: number;
  readonly #gaps: readonly Gap[];
  readonly #history: HistoryRecords;
  /** A key for each object, timer, receipt, event id and consumer so far. */
  readonly #seen = new Set<string>();
  readonly #consumers: Consumer[] = [];
  readonly #indexes: StoredIndex[] = [];
  readonly #queues = new Map<string, { pending: number; failed: number }>();
  /** The groups that have waiting tasks, by the key that their head adds to `#seen`. */
  readonly #blocked = new Map<string, string>();
  #events: KeptEvents | undefined;
  #lastTimer: number | undefined;
  #isSingleton: boolean | undefined;
  hasEnded = false;

  /** @throws Error if `lastEvent` or `lastEntry` is inconsistent with its gaps. */
  constructor(header: HeaderLine) {
    const { lastEvent, gaps = [] } = header;
    this.#history = new HistoryRecords(header);
    this.#gaps = gaps;
    this.#lastEvent = this.#numberOf("lastEvent", lastEvent);
    const [before = 0] = gaps.at(-1) ?? [];
    if (before > lastEvent) throw new Error(`gaps: one begins at ${before}, after lastEvent; remove it`);
  }

  /** The records of the next line. @throws Error, which says what is wrong with it. */
  add(line: Line): StateRecord[] {
    if (this.hasEnded) throw new Error('it follows the line {"type":"end"}, which must be the last');
    switch (line.type) {
      case "index":
        return this.#index(line);
      case "object":
        return this.#object(line);
      case "history":
        return this.#history.setting(line);
      case "entry":
        return this.#history.entry(line);
      case "timer":
        return this.#timer(line);
      case "task":
        return this.#task(line);
      case "rate":
        return this.#rate(line);
      case "pause":
        return this.#pause(line);
      case "heir":
        return this.#heir(line);
      case "receipt":
        return this.#receipt(line);
      case "event":
        return this.#event(line);
      case "consumer":
        return this.#consumer(line);
      case "end":
        return this.#end();
      default:
        throw new Error("a second header: import one export at a time");
    }
  }

  #index({ class: className, name, fields, unique, each }: IndexLine): StateRecord[] {
    this.#once(`${keys.INDEXES}/${className}/${name}`, () => `the index ${name} of ${className}`);
    const definition = { name, fields, unique, ...(each !== undefined && { each }), verification: VERIFIED };
    this.#indexes.push(newIndex(this.#indexes, className, unique ? { ...definition, isAwaited: true } : definition));
    return [];
  }

  #object(line: ObjectLine): StateRecord[] {
    this.#checkKind(line.class, "the object");
    const object = nameOf(line.class, line.id);
    const prefix = keys.rowPrefix(object);
    this.#once(prefix, () => `the object ${quote(object)}`);
    this.#history.noteObject(line);
    const records: StateRecord[] = [];
    forEachLine(rowsOfLine(line), (key, text) => records.push([prefix + key, text]));
    return records;
  }

  #timer(line: TimerLine): StateRecord[] {
    const { type: _type, class: _class, id: _id, shared: _shared, key, order, arguments: values, ...timer } = line;
    const object = nameOf(line.class, line.id);
    const stored: StoredTimer = [order, { ...timer, given: copyText(values, line) }];
    // A call may be scheduled for an object that has no rows yet, but the object of `replicate` always has some.
    if (object === SINGLETON && !this.#seen.has(keys.rowPrefix(object))) {
      throw new Error("the timer has an empty class, but no earlier object has: give it a class and an id");
    }
    const title = () => `the timer ${quote(key)} of ${quote(object)}`;
    return this.#timerRecords(object, key, stored, title, "a timer with the same due time and");
  }

  /** The record of a timer or task, and its entry in an index. @param rival describes another line with that entry. */
  #timerRecords(object: string, key: string, stored: StoredTimer, title: () => string, rival: string): StateRecord[] {
    const { name, storeKey } = emptySlot(object, key);
    const index = indexKey(object, name, stored);
    this.#once(storeKey, title);
    this.#once(index, () => `${rival} the order ${stored[0]}`);
    this.#lastTimer = Math.max(this.#lastTimer ?? 0, stored[0]);
    return [
      [storeKey, stored],
      [index, name],
    ];
  }

  #task(line: TaskLine): StateRecord[] {
    const { type: _type, shared: _shared, queue, key, order, input, originId, onSuccess, onFailure, ...rest } = line;
    const callbackOf = (one: CallbackLine): Callback => [
      nameOf(one.class, one.id),
      one.method,
      copyText(one.arguments, one),
    ];
    const task: Task = {
      ...rest,
      method: "",
      given: copyText(input, line),
      // The empty id names nothing once the object of `replicate` has become one of `open`.
      ...(originId !== undefined && (originId !== "" || this.#isSingleton) && { originId }),
      ...(onSuccess && { onSuccess: callbackOf(onSuccess) }),
      ...(onFailure && { onFailure: callbackOf(onFailure) }),
    };
    for (const [name, one] of Object.entries({ onSuccess, onFailure })) {
      if (one !== undefined && !one.isDropped) this.#checkKind(one.class, `the task's ${name}`);
    }
    if (line.origin === SINGLETON) this.#checkKind(line.origin, "the task's origin");
    const object = queueObject(queue);
    const records = this.#timerRecords(object, key, [order, task], () => `the task ${quote(key)}`, "a task with");
    const sizes = this.#queues.get(object) ?? { pending: 0, failed: 0 };
    sizes[task.due === null ? "failed" : "pending"]++;
    this.#queues.set(object, sizes);
    const targets = [onSuccess, onFailure].flatMap((one) =>
      one === undefined || one.isDropped ? [] : [nameOf(one.class, one.id)],
    );
    const markers = [...new Set(targets)].map((target) => keys.callbackKey(target, key));
    if (task.isCancelled && task.due !== null) markers.push(keys.cancelledKey(object, key));
    if (task.group !== undefined && task.due !== null) {
      const head = keys.groupKey(object, task.group);
      if (task.isBlocked) this.#blocked.set(head, task.group);
      else {
        this.#once(head, () => `a task of the group ${quote(task.group)} without isBlocked`);
        markers.push(head);
      }
    }
    return [...records, ...markers.map((marker): StateRecord => [marker, 0])];
  }

  #rate({ queue, max, perMs, handouts = [] }: RateLine): StateRecord[] {
    const object = queueObject(queue);
    this.#once(keys.RATE_PREFIX + object, () => `the rate of the queue ${quote(queue)}`);
    const used = handouts.reduce((sum, [, attempts]) => sum + attempts, 0);
    return [
      [keys.RATE_PREFIX + object, { first: 0, end: handouts.length, used, max, perMs } satisfies StoredRate],
      ...handouts.map((handout, number): StateRecord => [keys.handoutKey(object, number), handout]),
    ];
  }

  #pause({ queue }: PauseLine): StateRecord[] {
    const object = queueObject(queue);
    this.#once(keys.PAUSE_PREFIX + object, () => `the pause of the queue ${quote(queue)}`);
    if (!this.#queues.has(object)) this.#queues.set(object, { pending: 0, failed: 0 });
    return [[keys.PAUSE_PREFIX + object, true]];
  }

  #heir(line: HeirLine): StateRecord[] {
    this.#once(keys.HEIR, () => "an heir");
    this.#checkKind(line.class, "the heir");
    return line.class === SINGLETON ? [] : [[keys.HEIR, nameOf(line.class, line.id)]];
  }

  #receipt(line: ReceiptLine): StateRecord[] {
    const { key, expires, fingerprint, result } = line;
    const text = copyText(result, line);
    const receipt: Receipt = [expires, fingerprint, text];
    // An unfinished bulk action tells later work by its higher numbers. A gap is harmless if enough numbers remain.
    const progress = mayBeProgress(text) ? progressIn(receipt) : undefined;
    if (progress?.isDone === false && progress.latest < Number.MAX_SAFE_INTEGER / 2)
      this.#lastTimer = Math.max(this.#lastTimer ?? 0, progress.latest);
    this.#once(keys.RECEIPT_PREFIX + key, () => `the receipt ${quote(key)}`);
    return [
      [keys.RECEIPT_PREFIX + key, receipt],
      [expiryKey(key, receipt), key],
    ];
  }

  #event(line: EventLine): StateRecord[] {
    const { position, eventId, time } = line;
    const number = this.#numberOf("position", position);
    const [first, last, length] = this.#events ?? [number, Math.max(0, number - 1), 0];
    if (number !== last + 1) {
      const expected = positionOf(this.#gaps, last + 1);
      throw new Error(`position: expected ${expected}, got ${position}; events have no gaps but those in the header`);
    }
    if (eventId !== undefined) this.#once(`${keys.EVENTS}/${eventId}`, () => `the eventId ${quote(eventId)}`);
    if (line.class === SINGLETON) this.#checkKind(line.class, "the event");
    const [object, text] = [nameOf(line.class, line.id), line.isErased ? ERASED_EVENT : copyText(line.event, line)];
    const event: StoredEvent = time === undefined ? [object, text, eventId ?? ""] : [object, text, eventId ?? "", time];
    this.#events = [first, number, length + text.length];
    return [[keys.eventKey(number), event]];
  }

  #consumer({ name, position }: ConsumerLine): StateRecord[] {
    this.#once(`${keys.CONSUMERS}/${name}`, () => `the consumer ${quote(name)}`);
    const [first] = this.#kept();
    const number = this.#numberOf("position", position);
    if (number < first - 1 || number > this.#lastEvent) {
      const range = `${positionOf(this.#gaps, first - 1)} to ${positionOf(this.#gaps, this.#lastEvent)}`;
      throw new Error(`position: expected ${range}, got ${position}; the events that it needs must precede it`);
    }
    this.#consumers.push({ name, position: number, holder: "", beat: 0 });
    return [];
  }

  #end(): StateRecord[] {
    this.hasEnded = true;
    const kept = this.#kept();
    if (kept[1] !== this.#lastEvent) {
      const [found, expected] = [kept[1], this.#lastEvent].map((number) => positionOf(this.#gaps, number));
      throw new Error(`the events end at position ${found}, but lastEvent in the header is ${expected}`);
    }
    for (const [head, group] of this.#blocked) {
      if (!this.#seen.has(head))
        throw new Error(`all tasks of the group ${quote(group)} have isBlocked: remove it from the first`);
    }
    const records: StateRecord[] = [
      ...Array.from(
        this.#queues,
        ([object, { pending, failed }]): StateRecord => [
          keys.QUEUE_PREFIX + object,
          [pending, failed] satisfies QueueSizes,
        ],
      ),
      ...this.#history.end(),
      [keys.FORMAT, 2],
      [keys.VERSION, randomId()],
      [keys.EVENTS, kept],
      [keys.TIMELINE, ["", this.#gaps] satisfies Timeline],
      [keys.INDEXES, this.#indexes.length > 0 ? this.#indexes : undefined],
      [keys.TIMERS, this.#lastTimer],
      [keys.CONSUMERS, this.#consumers.length > 0 ? this.#consumers : undefined],
    ];
    return records.filter(([, value]) => value !== undefined);
  }

  #numberOf(property: string, position: number): number {
    const number = numberOf(this.#gaps, position);
    if (number === undefined) throw new Error(`${property}: ${position} lies in one of the gaps in the header`);
    return number;
  }

  #kept(): KeptEvents {
    return this.#events ?? [this.#lastEvent + 1, this.#lastEvent, 0];
  }

  /**
   * Neither `open` nor `replicate` could use a store that has objects of both, and a reference to the other kind would lead
   * nowhere. Only events, timers and origins with a class are exempt: they may outlast the objects of `open`.
   */
  #checkKind(className: string, what: string): void {
    const isSingleton = className === SINGLETON;
    this.#isSingleton ??= isSingleton;
    if (isSingleton === this.#isSingleton) return;
    throw new Error(
      `some lines have a class and others have an empty one, and ${what} has ${quote(className)}: give all of them a class and an id, or none, also in the onSuccess, onFailure and origin of tasks`,
    );
  }

  #once(key: string, describe: () => string): void {
    if (this.#seen.has(key)) throw new Error(`${describe()} is also in an earlier line`);
    this.#seen.add(key);
  }
}

/** A text of values/copy.ts. */
function copyText(value: Json, { shared = [] }: Sharing): string {
  return JSON.stringify([value, ...shared]);
}
