import { blindDelete, insert } from "../../../../machine/built-in-writer.ts";
import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { classIn, QUEUE_MARK, SINGLETON } from "../../common/object-names.ts";
import type { Rules } from "../../upgrade/store/rules.ts";
import {
  callbackKey,
  DUE_PREFIX,
  duePrefix,
  FAILED_PREFIX,
  FAILED_TASK_PREFIX,
  heldPrefix,
  sortable,
  TIMER_PREFIX,
  TIMERS,
  waitingPrefix,
} from "../keys.ts";
import type { KeyedTimer, RenewalCondition, Task, TaskAction, Timer, TimerPage } from "../protocol.ts";
import { splitKey } from "../records.ts";
import type { Floors } from "./due-floors.ts";
import { isKeyless, keylessPrefix } from "./keyless-timers.ts";
import { hasFailedRun, renewed } from "./renewal.ts";
import { keepsCondition } from "./work-filter.ts";

// Each timer is stored under its object and key, and has one entry in an index: by due time, or among the failed ones.
// An executor therefore sets and cancels timers without reading them, and holds only those that are due.
// A timer that is held has a second entry; see held-timers.ts.

/** The limits of one answer: timers, and their size. It ends with the timer that reaches either. */
export const PAGE_TIMERS = 500;
export const PAGE_LENGTH = 256 << 10;
/** Counting the failed timers reads them, so it stops here. */
export const MAX_COUNTED_TIMERS = 1_000;
/** A position after every entry of an index. */
const AFTER_ALL = "~";
/** The first class name after those of all queues. */
export const AFTER_QUEUES = String.fromCharCode(QUEUE_MARK.charCodeAt(0) + 1);

/**
 * What is stored for a timer. It gets a new `number` with each change, from a counter of the store. `since` is the number with
 * which it has entered its condition (see `keepsCondition`), and is absent if that is `number`.
 */
export type StoredTimer = readonly [number: number, timer: Timer, since?: number];

function sinceOf([number, , since = number]: StoredTimer): number {
  return since;
}

/**
 * The `since` by which an action selects work. A cancellation ends a whole series. A retry must not run an occurrence that nobody
 * has counted, so a timer without an error is new to it after each change.
 */
export function sinceFor(action: TaskAction | undefined, object: string, stored: StoredTimer): number {
  const isOccurrence = action === "retry" && !object.startsWith(QUEUE_MARK) && stored[1].error === undefined;
  return isOccurrence ? stored[0] : sinceOf(stored);
}

/** The highest number that a timer has had. */
export function latestNumber(state: StateReader): number {
  return (state.get(TIMERS) as number | undefined) ?? 0;
}

/** The record of a timer, as one command has read it. Changing the timer through it needs no further read. */
export interface TimerSlot {
  readonly object: string;
  /** Its object, NUL and its key. */
  readonly name: string;
  readonly storeKey: string;
  readonly stored: StoredTimer | undefined;
}

/** The slot of a key that has never been used. */
export function emptySlot(object: string, key: string): TimerSlot {
  const name = `${object}\0${key}`;
  return { object, name, storeKey: TIMER_PREFIX + name, stored: undefined };
}

export function readSlot(state: StateReader, object: string, key: string): TimerSlot {
  const { name, storeKey } = emptySlot(object, key);
  return { object, name, storeKey, stored: state.get(storeKey) as StoredTimer | undefined };
}

/** How much of a page a timer takes. */
export type Measure = (timer: KeyedTimer) => number;

/** The measure of formats before 8. */
export function argumentLength([, , { given }]: KeyedTimer): number {
  return given.length;
}

/** The bytes of all strings in a value. It decides what a command leases, so it must never change. */
export function bytesOf(value: unknown): number {
  if (typeof value === "string") return Buffer.byteLength(value);
  if (typeof value !== "object" || value === null) return 0;
  let bytes = 0;
  for (const part of Object.values(value)) bytes += bytesOf(part);
  return bytes;
}

/** Changes timers for one command. Call `finish` afterwards. */
export class Timers {
  readonly #state: StateWriter;
  readonly #rules: Rules;
  /** The number of the latest timer, once this command has set one. */
  #latest: number | undefined;

  constructor(state: StateWriter, rules: Rules) {
    this.#state = state;
    this.#rules = rules;
  }

  /** The number of the last timer that this command has set. */
  get latest(): number | undefined {
    return this.#latest;
  }

  /** Sets, replaces or, with null, cancels a timer. */
  set(object: string, key: string, timer: Timer | null): void {
    this.replace(readSlot(this.#state, object, key), timer);
  }

  /** Sets or replaces a timer of the app. */
  schedule(object: string, key: string, timer: Timer): void {
    this.replace(this.#vacate(object, key), timer);
  }

  /** Cancels a timer of the app. */
  unschedule(object: string, key: string): void {
    const slot = readSlot(this.#state, object, key);
    if (!slot.stored?.[1].isCallback) this.replace(slot, null);
  }

  /** Cancels the single timers of a method that were set without a key. */
  unscheduleKeyless(object: string, method: string): void {
    const prefix = `${TIMER_PREFIX}${object}\0`;
    for (const [storeKey, stored] of this.#state.entries({ prefix: prefix + keylessPrefix(method) })) {
      beginStep();
      const [key, timer] = [storeKey.slice(prefix.length), (stored as StoredTimer)[1]];
      if (timer.method === method && isKeyless(key, timer)) this.set(object, key, null);
    }
  }

  /** The slot for a callback: that of its task's key or, if that is in use, an unused one. */
  callbackSlot(object: string, key: string): TimerSlot {
    let slot = readSlot(this.#state, object, key);
    for (let number = this.#latest ?? latestNumber(this.#state); slot.stored !== undefined; number++)
      slot = readSlot(this.#state, object, `callback.${number}`);
    return slot;
  }

  /**
   * Like `set`, for a timer that has not changed since its slot was read.
   * @param keptNumber the number that it has, if it is to keep its place in the order.
   */
  replace({ object, name, storeKey, stored: before }: TimerSlot, timer: Timer | null, keptNumber?: number): void {
    const state = this.#state;
    if (before !== undefined) {
      blindDelete(state, indexKey(object, name, before));
      const held = this.#heldKey(object, before);
      if (held !== undefined) blindDelete(state, held);
    }
    if (timer === null) {
      if (before !== undefined) blindDelete(state, storeKey);
      return;
    }
    this.#latest = (this.#latest ?? latestNumber(state)) + 1;
    const number = keptNumber ?? this.#latest;
    const stored = storedOf(number, timer, this.#keptSince(object, before, timer) ?? number);
    if (before === undefined) insert(state, storeKey, stored);
    else state.put(storeKey, stored);
    insert(state, indexKey(object, name, stored), name);
    const held = this.#heldKey(object, stored);
    if (held !== undefined) insert(state, held, 0);
  }

  /** Sets a repeating timer. One that keeps its next occurrence also keeps its place among those due at that time. */
  renew(object: string, key: string, timer: Timer, condition: RenewalCondition | undefined): void {
    const slot = this.#vacate(object, key);
    const kept = renewed(slot.stored?.[1], timer, condition);
    if (slot.stored === undefined || kept === undefined) this.replace(slot, timer);
    else this.#state.put(slot.storeKey, storedOf(slot.stored[0], kept, sinceOf(slot.stored)));
  }

  /** Makes a timer due again if it has the schedule of `wanted`, and its run has failed permanently. */
  retryFailedRun(object: string, key: string, wanted: Timer, now: number): void {
    if (hasFailedRun(readSlot(this.#state, object, key).stored?.[1], wanted)) this.resolveFailed(object, key, now);
  }

  /** If a timer has failed permanently: makes it due again or, with null, cancels it. */
  resolveFailed(object: string, key: string, due: number | null): void {
    const slot = readSlot(this.#state, object, key);
    if (slot.stored?.[1].due !== null) return;
    const { postponedSince: _since, ...timer } = slot.stored[1];
    this.replace(slot, due === null ? null : { ...timer, due, failures: 0 });
  }

  finish(): void {
    if (this.#latest !== undefined) this.#state.put(TIMERS, this.#latest);
  }

  /** The slot for a timer of the app. A callback in it moves to another key, and keeps its place in the order. */
  #vacate(object: string, key: string): TimerSlot {
    const slot = readSlot(this.#state, object, key);
    if (!slot.stored?.[1].isCallback) return slot;
    const other = this.callbackSlot(object, key);
    this.replace(slot, null);
    this.replace(other, slot.stored[1], slot.stored[0]);
    return emptySlot(object, key);
  }

  #keptSince(object: string, before: StoredTimer | undefined, timer: Timer): number | undefined {
    if (before === undefined || !keepsCondition(object, before[1], timer)) return undefined;
    return this.#rules.recordsSince ? sinceOf(before) : undefined;
  }

  #heldKey(object: string, stored: StoredTimer): string | undefined {
    return this.#rules.indexesHeld ? heldKey(object, stored) : undefined;
  }
}

function storedOf(number: number, timer: Timer, since: number): StoredTimer {
  return since === number ? [number, timer] : [number, timer, since];
}

/** Prevents the tasks that name an object from calling it back. */
export function cancelCallbacks(state: StateWriter, object: string): void {
  for (const [key] of state.entries({ prefix: callbackKey(object, "") })) {
    beginStep();
    blindDelete(state, key);
  }
}

export function cancelTimers(state: StateWriter, rules: Rules, object: string): void {
  const prefix = `${TIMER_PREFIX}${object}\0`;
  const timers = new Timers(state, rules);
  for (const [key] of state.entries({ prefix })) {
    beginStep();
    timers.set(object, key.slice(prefix.length), null);
  }
}

/** When the first timer of these classes is due; null if they have none. */
export function nextDue(state: StateReader, classes: readonly string[], floors: Floors = new Map()): number | null {
  // A range costs more than a key, and many apps have no timers.
  if (state.get(TIMERS) === undefined) return null;
  const floorOf = (className: string) => floors.get(className) ?? "";
  let first: string | undefined;
  let bound = AFTER_ALL;
  // A read raises the floor to the first timer of its class, so classes with a later floor need none.
  for (const className of classes.toSorted((one, other) => (floorOf(one) < floorOf(other) ? -1 : 1))) {
    if (floorOf(className) >= bound) break;
    const [name] = dueNames(state, [className], floors, undefined, 1);
    if (floorOf(className) < bound) [first, bound] = [name, floorOf(className)];
  }
  return first === undefined ? null : timerNamed(state, first)[2].due;
}

/** The first timers of these classes that are due by `time`, earliest first. */
export function dueTimers(
  state: StateReader,
  classes: readonly string[],
  floors: Floors,
  time: number,
  measure: Measure,
): KeyedTimer[] {
  return readTimers(state, dueNames(state, classes, floors, time, PAGE_TIMERS), measure).timers;
}

/** Whether more timers may be due than these, which `dueTimers` has returned. */
export function isFullPage(timers: readonly KeyedTimer[]): boolean {
  return timers.length >= PAGE_TIMERS || bytesOf(timers) >= PAGE_LENGTH;
}

/** The timers of an object in the order of their keys or, without an object, those under the prefix `failed`. */
export function listTimers(
  state: StateReader,
  object: string | undefined,
  from: string,
  failed = FAILED_PREFIX,
): TimerPage {
  const index = object === undefined ? failed : TIMER_PREFIX;
  const prefix = object === undefined ? index : `${index}${object}\0`;
  function* names(): Generator<string> {
    for (const [key] of state.entries({ prefix, from: index + from })) yield key.slice(index.length);
  }
  return readTimers(state, names(), bytesOf);
}

/** The classes that have timers which will be due, without the queues. */
export function classesWithTimers(state: StateReader): string[] {
  const classes: string[] = [];
  for (let from = ""; ;) {
    const [first] = state.entries({ prefix: DUE_PREFIX, from });
    if (first === undefined) return classes;
    const className = classIn(first[0].slice(DUE_PREFIX.length));
    const isQueue = className.startsWith(QUEUE_MARK);
    if (!isQueue) classes.push(className);
    from = isQueue ? DUE_PREFIX + AFTER_QUEUES : duePrefix(className) + AFTER_ALL;
  }
}

/** By class, how many timers have failed permanently, up to {@link MAX_COUNTED_TIMERS} each. */
export function countFailed(state: StateReader): Map<string, number> {
  const counts = new Map<string, number>();
  for (let from = ""; ;) {
    const [first] = state.entries({ prefix: FAILED_PREFIX, from });
    if (first === undefined) return counts;
    const className = classIn(splitKey(FAILED_PREFIX, first[0])[0]);
    // The character that follows the class in a key, and the next higher one.
    const [separator, higher] = className === SINGLETON ? ["\0", "\x01"] : ["/", "0"];
    let count = 0;
    for (const _ of state.entries({ prefix: FAILED_PREFIX + className + separator }))
      if (++count === MAX_COUNTED_TIMERS) break;
    counts.set(className, count);
    from = FAILED_PREFIX + className + higher;
  }
}

function readTimers(
  state: StateReader,
  names: Iterable<string>,
  measure: Measure,
): { timers: KeyedTimer[]; next: string | undefined } {
  const timers: KeyedTimer[] = [];
  let length = 0;
  for (const name of names) {
    if (timers.length >= PAGE_TIMERS || length >= PAGE_LENGTH) return { timers, next: name };
    const timer = timerNamed(state, name);
    timers.push(timer);
    length += measure(timer);
  }
  return { timers, next: undefined };
}

/** Merges the first `limit` entries of each class's index, and raises its floor to the first. */
export function dueNames(
  state: StateReader,
  classes: readonly string[],
  floors: Floors,
  time: number | undefined,
  limit: number,
): string[] {
  const found: (readonly [order: string, name: string])[] = [];
  for (const className of classes) {
    const prefix = duePrefix(className);
    const floor = floors.get(className) ?? "";
    const end = time === undefined ? AFTER_ALL : sortable(time + 1);
    if (floor >= end) continue;
    let count = 0;
    for (const [key, name] of state.entries({ from: prefix + floor, to: prefix + end })) {
      const order = key.slice(prefix.length);
      if (count === 0) floors.set(className, order);
      found.push([order, name as string]);
      if (++count === limit) break;
    }
    if (count === 0) floors.set(className, end);
  }
  if (classes.length > 1) found.sort(([one], [other]) => (one < other ? -1 : 1));
  return found.map(([, name]) => name);
}

function timerNamed(state: StateReader, name: string): KeyedTimer {
  const end = name.indexOf("\0");
  return [name.slice(0, end), name.slice(end + 1), (state.get(TIMER_PREFIX + name) as StoredTimer)[1]];
}

/** The key of a timer in its index. @param name its object, NUL and its key. */
export function indexKey(object: string, name: string, [number, timer]: StoredTimer): string {
  const { due, group = "", isBlocked } = timer as Task;
  if (due === null) return (object.startsWith(QUEUE_MARK) ? FAILED_TASK_PREFIX : FAILED_PREFIX) + name;
  return (isBlocked ? waitingPrefix(object, group) : duePrefix(classIn(object)) + sortable(due)) + sortable(number);
}

/** When a timer or task was or will be first due; null if it has failed permanently. It is part of a stored key. */
export function firstDue({ at, due }: Timer): number | null {
  return due === null ? null : Math.max(0, Math.min(Math.ceil(at), due));
}

/** The key of a timer in the index of held ones; undefined if it is not held. */
export function heldKey(object: string, [number, timer]: StoredTimer): string | undefined {
  const first = firstDue(timer);
  if (first === null || (first === timer.due && !(timer as Task).isBlocked)) return undefined;
  return heldPrefix(classIn(object)) + sortable(first) + sortable(number);
}
