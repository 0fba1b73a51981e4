import { detailsOf } from "../../../../base/errors/thrown.ts";
import type { Json } from "../../../../encoding/values/format.ts";
import { blindDelete, insert } from "../../../../machine/built-in-writer.ts";
import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { classIn, queueObject } from "../../common/object-names.ts";
import { failingSince, nextAttempt, postponed } from "../../schedules/retry.ts";
import type { Rules } from "../../upgrade/store/rules.ts";
import { mapReferences } from "../../values/references.ts";
import { type ExchangeFields, fieldsOf } from "../exchange.ts";
import { callbackKey, cancelledKey, groupKey, sortable, waitingPrefix } from "../keys.ts";
import type { Callback, Exchange, Exchanged, Report, Task, TaskError } from "../protocol.ts";
import { type Floors, lowerFloor, setGroupFloor } from "./due-floors.ts";
import { isPaused, setPaused } from "./pauses.ts";
import { addToSizes } from "./queue-sizes.ts";
import { declareRate, opensAt, withinRate } from "./rates.ts";
import { originKey } from "./task-origins.ts";
import {
  argumentLength,
  bytesOf,
  dueNames,
  dueTimers,
  emptySlot,
  latestNumber,
  nextDue,
  PAGE_LENGTH,
  PAGE_TIMERS,
  readSlot,
  type TimerSlot,
  Timers,
} from "./timers.ts";

/*
 * A task is a timer of its queue's pseudo-object, which no executor runs. A worker leases it by moving its due time to
 * the end of the lease, so a task whose worker has died becomes due again by itself.
 *
 * Invariants:
 * - A report counts only if it names the task's current lease, and that has not expired.
 * - The command that ends a task also sets the timer of its callback, so the callback runs exactly once.
 * - Of the pending tasks of a group, exactly one is its head. Only the head is in the index of due timers.
 */

const EXPIRED: TaskError = {
  name: "Error",
  message: "its lease has expired: the process has died, was cut off, or has blocked its event loop",
};

/** Applies a worker's command. @param time the log's. */
export function exchange(state: StateWriter, rules: Rules, floors: Floors, command: Exchange, time: number): Exchanged {
  const fields = fieldsOf(command);
  const { queue, now, terms } = fields;
  const object = queueObject(queue);
  if (terms?.rate !== undefined) declareRate(state, object, terms.rate);
  const tasks = new Tasks(state, rules, floors);
  const mayLease = !isPaused(state, object);
  const exchanged = tasks.exchange(fields, time, mayLease);
  tasks.finish();
  if (terms === undefined) return exchanged;
  const opens = opensAt(state, object);
  const held = opens !== undefined && { opensAt: now + opens - time };
  return { ...exchanged, nextDue: mayLease ? nextDue(state, [classIn(object)], floors) : null, ...held };
}

/**
 * When a queue can next hand out a task; null if it has none, or is paused.
 * @param object its pseudo-object.
 * @param aheadMs how far the log's time, by which its rate runs, is ahead of the clock on which the result counts.
 */
export function nextTaskDue(state: StateReader, object: string, floors?: Floors, aheadMs = 0): number | null {
  if (isPaused(state, object)) return null;
  const due = nextDue(state, [classIn(object)], floors);
  const opens = opensAt(state, object);
  return due === null || opens === undefined ? due : Math.max(due, opens - aheadMs);
}

/** The tasks that are due exactly when a lease ends. Those of the lease do not count towards the size of the page. */
export function leasedTasks(state: StateReader, classes: readonly string[], lease: string, end: number) {
  const floors = new Map(classes.map((name) => [name, sortable(end)]));
  return dueTimers(state, classes, floors, end, (timer) => ((timer[2] as Task).lease === lease ? 0 : bytesOf(timer)));
}

/** Changes tasks for one command. Call `finish` afterwards. */
export class Tasks {
  readonly #state: StateWriter;
  readonly #rules: Rules;
  readonly #floors: Floors;
  readonly #timers: Timers;
  /** By pseudo-object, how many pending and failed tasks were added. */
  readonly #added = new Map<string, { pending: number; failed: number }>();
  /** The task that was read last, until anything is written. Most changes follow a read, and so need no second one. */
  #read: readonly [key: string, slot: TimerSlot] | undefined;
  #hasCalledBack = false;

  /** @param timers those of the command, if it also changes others. They are finished with the tasks. */
  constructor(state: StateWriter, rules: Rules, floors: Floors, timers = new Timers(state, rules)) {
    this.#timers = timers;
    this.#state = state;
    this.#rules = rules;
    this.#floors = floors;
  }

  /** Adds a task at the end of its group. */
  enqueue(object: string, key: string, task: Task): void {
    // The key of a task is never used again.
    for (const [target] of callbacksOf(task)) insert(this.#state, callbackKey(target, key), 0);
    const entry = this.#originKey(object, key, task);
    if (entry !== undefined) insert(this.#state, entry, 0);
    this.#read = [key, emptySlot(object, key)];
    this.#admit(object, key, task);
  }

  /**
   * Removes a task, if it exists. No callback runs. A running one blocks its group until its worker learns of the
   * cancellation.
   */
  cancel(object: string, key: string): void {
    const task = this.#get(object, key);
    if (task?.lease !== undefined && task.group !== undefined) {
      this.#dropOriginEntry(object, key, task);
      this.#set(object, key, { ...task, isCancelled: true });
      if (this.#rules.indexesCancelled) this.#state.put(cancelledKey(object, key), 0);
    } else if (task !== undefined) this.#remove(object, key, task);
  }

  /** Gives a task that has failed permanently a new series of attempts. */
  retry(object: string, key: string, now: number): void {
    const task = this.#get(object, key);
    if (task?.due !== null) return;
    this.#count(object).failed--;
    const { postponedSince: _since, ...rest } = task;
    this.#admit(object, key, { ...rest, due: now, failures: 0 });
  }

  /** Ends the delay of a waiting task. It keeps its attempts, and its place in its group. */
  makeDue(object: string, key: string, now: number): void {
    const slot = readSlot(this.#state, object, key);
    const [number, task] = slot.stored ?? [];
    if (task?.due == null || task.due <= now) return;
    this.#read = undefined;
    this.#timers.replace(slot, { ...task, at: Math.min(task.at, now), due: now }, number);
    lowerFloor(this.#floors, object, now, number);
  }

  /** Pauses or resumes a queue. */
  pause(object: string, pauses: boolean): void {
    if (pauses === isPaused(this.#state, object)) return;
    setPaused(this.#state, object, pauses);
    addToSizes(this.#state, object, [0, 0]);
  }

  /** Applies a worker's reports, and then leases it the tasks that are due. @param time the log's. */
  exchange(fields: ExchangeFields, time: number, mayLease: boolean): Exchanged {
    const { queue, now, leaseMs, reports, wanted, releasesLost } = fields;
    const object = queueObject(queue);
    const lost: string[] = [];
    for (const report of reports) {
      beginStep();
      const [key, held, state] = report;
      const task = this.#get(object, key);
      const isHeld = task?.lease === held && now < (task.due as number);
      const mayBeRunning = releasesLost && state === "running";
      if (isHeld && task.isCancelled && !mayBeRunning) this.#remove(object, key, task);
      if (isHeld && !task.isCancelled) this.#take(object, task, report, now, leaseMs);
      else lost.push(key);
    }
    const leased: [key: string, task: Task][] = [];
    let hasMore = false;
    withinRate(this.#state, object, time, (allowed) => {
      hasMore = mayLease && this.#lease(fields, Math.min(wanted, PAGE_TIMERS, allowed), leased);
      return leased.length;
    });
    return { leased, lost, hasMore, hasCalledBack: this.#hasCalledBack };
  }

  /** Looks at up to `limit` due tasks, and appends those that it leases. @returns whether there were any. */
  #lease(fields: ExchangeFields, limit: number, leased: [string, Task][]): boolean {
    const { queue, now, lease, leaseMs, countsAllBytes } = fields;
    const measure = countsAllBytes ? bytesOf : argumentLength;
    const object = queueObject(queue);
    const due = limit === 0 ? [] : dueNames(this.#state, [classIn(object)], this.#floors, now, limit);
    let length = 0;
    for (const name of due) {
      if (length >= PAGE_LENGTH) break;
      const key = name.slice(object.length + 1);
      const task = this.#get(object, key) as Task;
      length += measure([object, key, task]);
      if (task.isCancelled) this.#remove(object, key, task);
      else if (task.lease !== undefined) this.#fail(object, key, task, EXPIRED, false, now);
      else {
        this.#set(object, key, { lease, ...task, due: now + leaseMs });
        leased.push([key, task]);
      }
    }
    return due.length > 0;
  }

  finish(): void {
    this.#timers.finish();
    for (const [object, { pending, failed }] of this.#added)
      if (pending !== 0 || failed !== 0) addToSizes(this.#state, object, [pending, failed]);
  }

  /** `outcome` is the result or the error, and `detail` the delay of a postponement or the stack of a failure. */
  #take(object: string, task: Task, report: Report, now: number, leaseMs: number): void {
    const [key, , state, outcome, detail] = report;
    switch (state) {
      case "running":
        this.#set(object, key, { ...task, due: now + leaseMs });
        break;
      case "released": {
        const { lease: _lease, ...free } = task;
        this.#set(object, key, { ...free, due: now });
        break;
      }
      case "succeeded":
        this.#callBack(key, task.onSuccess, outcome, now);
        this.#remove(object, key, task);
        break;
      case "unstorable":
        this.#fail(object, key, this.#dropOnFailure(key, task), outcome, true, now, detail);
        break;
      case "postponed": {
        const { lease: _lease, ...free } = task;
        const later = postponed(task, detail, now);
        if (later === undefined) this.#fail(object, key, task, outcome, true, now);
        else this.#set(object, key, { ...free, ...later });
        break;
      }
      default:
        this.#fail(object, key, task, outcome, state === "failed for good", now, detail);
    }
  }

  /** The work of a task is done, so `onFailure` must never run, not even if a retry fails. @returns the task without it. */
  #dropOnFailure(key: string, { onFailure, ...task }: Task): Task {
    if (onFailure !== undefined && onFailure[0] !== task.onSuccess?.[0])
      blindDelete(this.#state, callbackKey(onFailure[0], key));
    return task;
  }

  /** A task whose final error reaches a callback is removed. Any other is kept among the failed ones. */
  #fail(
    object: string,
    key: string,
    task: Task,
    error: TaskError,
    isPermanent: boolean,
    now: number,
    stack?: string,
  ): void {
    const { lease: _lease, errorDetails: _earlier, stack: _stack, ...free } = task;
    const failures = (task.failures ?? 0) + 1;
    const since = failingSince(task, now);
    const due = isPermanent ? null : nextAttempt(task.retry ?? {}, { count: failures, since, subject: key }, now);
    if (due === null && task.onFailure !== undefined) {
      this.#callBack(key, task.onFailure, JSON.stringify([[error]]), now);
      this.#remove(object, key, task);
      return;
    }
    const failed = {
      ...free,
      due,
      failures,
      failingSince: since,
      error: `${error.name}: ${error.message}`,
      ...(this.#rules.recordsFailures && { failedAt: now, ...(stack && { stack }) }),
    };
    const errorDetails = detailsOf(error);
    this.#set(object, key, errorDetails === undefined ? failed : { ...failed, errorDetails });
    if (due !== null) return;
    this.#leave(object, task);
    this.#count(object).failed++;
  }

  /** @param first the serialized list of the first argument. */
  #callBack(key: string, callback: Callback | undefined, first: string, now: number): void {
    if (callback === undefined) return;
    const [target, method, others] = callback;
    // Deleting the object has removed the marker.
    if (this.#state.get(callbackKey(target, key)) === undefined) return;
    const timer = { method, given: joinArguments(first, others), at: now, due: now };
    if (this.#rules.marksCallbacks)
      this.#timers.replace(this.#timers.callbackSlot(target, key), { ...timer, isCallback: true });
    else this.#timers.set(target, key, timer);
    lowerFloor(this.#floors, target, now, this.#timers.latest);
    this.#hasCalledBack = true;
  }

  #admit(object: string, key: string, task: Task): void {
    const { group } = task;
    const isBlocked = group !== undefined && this.#state.get(groupKey(object, group)) !== undefined;
    if (group !== undefined && !isBlocked) {
      this.#state.put(groupKey(object, group), 0);
      setGroupFloor(this.#floors, waitingPrefix(object, group), sortable(latestNumber(this.#state)));
    }
    this.#set(object, key, isBlocked ? { ...task, isBlocked } : task);
    this.#count(object).pending++;
  }

  #remove(object: string, key: string, task: Task): void {
    for (const [target] of callbacksOf(task)) blindDelete(this.#state, callbackKey(target, key));
    if (task.isCancelled) this.#state.delete(cancelledKey(object, key));
    this.#dropOriginEntry(object, key, task);
    this.#set(object, key, null);
    if (task.due === null) this.#count(object).failed--;
    else this.#leave(object, task);
  }

  /** A task is no longer pending. If it was the head of a group, the next task becomes the head. */
  #leave(object: string, { group, isBlocked }: Task): void {
    this.#count(object).pending--;
    if (group === undefined || isBlocked) return;
    const prefix = waitingPrefix(object, group);
    const [next] = this.#state.entries({ prefix, from: prefix + (this.#floors.get(prefix) ?? "") });
    if (next === undefined) {
      blindDelete(this.#state, groupKey(object, group));
      this.#floors.delete(prefix);
    } else {
      setGroupFloor(this.#floors, prefix, next[0].slice(prefix.length));
      const key = (next[1] as string).slice(object.length + 1);
      const { isBlocked: _isBlocked, ...first } = this.#get(object, key) as Task;
      this.#set(object, key, first);
    }
  }

  #dropOriginEntry(object: string, key: string, task: Task): void {
    const entry = this.#originKey(object, key, task);
    if (entry !== undefined) blindDelete(this.#state, entry);
  }

  #originKey(object: string, key: string, task: Task): string | undefined {
    return this.#rules.indexesOrigins ? originKey(object, key, task) : undefined;
  }

  #get(object: string, key: string): Task | undefined {
    const slot = readSlot(this.#state, object, key);
    this.#read = [key, slot];
    return slot.stored?.[1];
  }

  #set(object: string, key: string, timer: Task | null): void {
    const read = this.#read;
    this.#read = undefined;
    if (read?.[0] === key && read[1].object === object) this.#timers.replace(read[1], timer);
    else this.#timers.set(object, key, timer);
    if (timer?.due != null) lowerFloor(this.#floors, object, timer.due, this.#timers.latest);
  }

  #count(object: string): { pending: number; failed: number } {
    return this.#added.getOrInsertComputed(object, () => ({ pending: 0, failed: 0 }));
  }
}

export function callbacksOf({ onSuccess, onFailure }: Task): Callback[] {
  return [onSuccess, onFailure].filter((callback) => callback !== undefined);
}

/** Joins two serialized lists of arguments; see values/copy.ts. */
function joinArguments(first: string, others: string): string {
  if (others === "[[]]") return first;
  const [head, ...shared]: [Json[], ...Json[]] = JSON.parse(first);
  const shifted = mapReferences(JSON.parse(others), (id) => ({ $: "ref", of: id + shared.length }));
  const [tail, ...more] = shifted as [Json[], ...Json[]];
  return JSON.stringify([[...head, ...tail], ...shared, ...more]);
}
