import { queueObject } from "../../../../services/object/common/object-names.ts";
import { nextAttempt } from "../../../../services/object/schedules/retry.ts";
import {
  type Callback,
  CHANGE_TASK,
  DELETE,
  type Effect,
  type Exchange,
  type Exchanged,
  type Report,
  TASK,
  type Task,
} from "../../../../services/object/store/protocol.ts";
import { callbacksOf } from "../../../../services/object/store/work/tasks.ts";
import { expectThat } from "../checks/violation.ts";

/** The expected state of a task. */
export interface ModelTask {
  readonly object: string;
  readonly key: string;
  /** The task as it was enqueued. */
  readonly task: Task;
  /** The objects of its callbacks that were not deleted since. */
  readonly targets: Set<string>;
  /** The time of its next attempt, or the end of its lease; null once it has failed permanently. */
  due: number | null;
  failures: number;
  failingSince: number;
  lease: string | undefined;
  isCancelled: boolean;
  /** Whether a handler has succeeded with a result that could not be stored. `onFailure` then never runs. */
  hasSucceeded: boolean;
  /** The callback that was scheduled when the task ended. */
  called: Callback | undefined;
}

/** Reads a timer or a task from the store under test. */
type ReadTimer = (object: string, key: string) => Task | undefined;

/**
 * A reference model of tasks, on a plain list without indexes. It applies the committed commands, and compares each
 * task that they affect with the store. Every method that applies a command may throw a Violation.
 */
export class TaskModel {
  readonly #read: ReadTimer;
  /** The tasks that exist, by key, in the order in which they have joined their groups. */
  readonly #tasks = new Map<string, ModelTask>();
  readonly #usedKeys = new Set<string>();
  readonly #touched = new Set<ModelTask>();

  constructor(read: ReadTimer) {
    this.#read = read;
  }

  get all(): ModelTask[] {
    return [...this.#tasks.values()];
  }

  get(key: string): ModelTask | undefined {
    return this.#tasks.get(key);
  }

  /** The earlier task of its group that a pending task waits for. */
  blockerOf(own: ModelTask): ModelTask | undefined {
    const { group } = own.task;
    if (group === undefined) return undefined;
    const head = this.all.find(
      ({ object, task, due }) => object === own.object && task.group === group && due !== null,
    );
    return head === own ? undefined : head;
  }

  /** Applies a commit to the model. @param answers those in its result. */
  committed(effects: readonly Effect[], now: number, answers: readonly boolean[] = []): void {
    const expected: boolean[] = [];
    for (const effect of effects) {
      if (effect[0] === DELETE) for (const { targets } of this.#tasks.values()) targets.delete(effect[1]);
      else if (effect[0] === CHANGE_TASK) {
        const [, object, key, action] = effect;
        expected.push(action === "cancel" ? this.#cancel(object, key) : this.#retry(object, key, now));
      } else if (effect[0] !== TASK) continue;
      else if (effect[3] === null) this.#cancel(effect[1], effect[2]);
      else this.#enqueue(effect[1], effect[2], effect[3]);
    }
    expectThat(answers.join() === expected.join(), "tasks follow their calls", () => {
      return `cancelling and retrying tasks has returned [${answers}] instead of [${expected}]`;
    });
    this.#compare();
  }

  /**
   * Applies a worker's command to the model. The store may choose which due tasks it leases, and when it detects an
   * expired lease.
   */
  exchanged([, queue, now, lease, leaseMs, reports, , releasesLost]: Exchange, { lost, leased }: Exchanged): void {
    const object = queueObject(queue);
    const ignored = reports
      .filter((report) => !this.#take(object, report, now, leaseMs, releasesLost === true))
      .map(([key]) => key);
    expectThat(ignored.join() === lost.join(), "only a valid lease counts", () => {
      return `the reports for [${ignored}] must be ignored, but those for [${lost}] are`;
    });
    for (const own of this.all) {
      const isExpired = own.object === object && own.lease !== undefined && (own.due as number) <= now;
      if (!isExpired || this.#read(object, own.key)?.lease === own.lease) continue;
      if (own.isCancelled) this.#end(own);
      else this.#fail(own, false, now);
    }
    for (const [key] of leased) this.#lease(object, key, lease, now, leaseMs);
    this.#compare();
  }

  #enqueue(object: string, key: string, task: Task): void {
    expectThat(!this.#usedKeys.has(key), "task keys are unique", () => `two tasks have the key ${key}`);
    this.#usedKeys.add(key);
    const targets = new Set(callbacksOf(task).map(([target]) => target));
    expectThat(task.lease === undefined || task.group === undefined, "groups run in order", () => {
      return `the task ${key} is leased before it has joined its group`;
    });
    const fresh = { failures: 0, failingSince: 0, lease: task.lease, isCancelled: false, called: undefined };
    this.#append({ object, key, task, targets, due: task.due, hasSucceeded: false, ...fresh });
  }

  #cancel(object: string, key: string): boolean {
    const own = this.#touch(object, key);
    if (own === undefined || own.isCancelled) return false;
    if (own.lease !== undefined && own.task.group !== undefined) own.isCancelled = true;
    else this.#end(own);
    return true;
  }

  #retry(object: string, key: string, now: number): boolean {
    const own = this.#touch(object, key);
    if (own?.due !== null) return false;
    this.#append(Object.assign(own, { due: now, failures: 0 }));
    return true;
  }

  /** @returns whether the report counts. */
  #take(object: string, [key, lease, state]: Report, now: number, leaseMs: number, releasesLost: boolean): boolean {
    const own = this.#touch(object, key);
    if (own?.lease !== lease || now >= (own.due as number)) return false;
    // A handler that is still running blocks its group. The renewal of a task that has not begun lacks `releasesLost`.
    if (own.isCancelled && state === "running" && releasesLost) return false;
    if (own.isCancelled) this.#end(own);
    else if (state === "running") own.due = now + leaseMs;
    else if (state === "released") Object.assign(own, { lease: undefined, due: now });
    else if (state === "succeeded") this.#end(own, own.task.onSuccess);
    else {
      own.hasSucceeded ||= state === "unstorable";
      this.#fail(own, state === "failed for good" || state === "unstorable", now);
    }
    return !own.isCancelled;
  }

  #lease(object: string, key: string, lease: string, now: number, leaseMs: number): void {
    const own = this.#touch(object, key);
    expectThat(own !== undefined, "tasks follow their calls", () => `the task ${key} is leased, but does not exist`);
    expectThat(own.lease === undefined, "only a valid lease counts", () => `the task ${key} has two leases`);
    expectThat(own.due !== null && own.due <= now, "attempts follow the policy", () => {
      return `the task ${key} is leased at ${now}, but is due at ${own.due} after ${own.failures} failures`;
    });
    const blocker = this.blockerOf(own);
    expectThat(blocker === undefined, "groups run in order", () => `the task ${key} overtakes ${blocker?.key}`);
    Object.assign(own, { lease, due: now + leaseMs });
  }

  #fail(own: ModelTask, isPermanent: boolean, now: number): void {
    const { retry = {}, onFailure } = own.task;
    if (++own.failures === 1) own.failingSince = now;
    const failures = { count: own.failures, since: own.failingSince, subject: own.key };
    own.lease = undefined;
    own.due = isPermanent ? null : nextAttempt(retry, failures, now);
    this.#touched.add(own);
    if (own.due === null && onFailure !== undefined && !own.hasSucceeded) this.#end(own, onFailure);
  }

  #end(own: ModelTask, callback?: Callback): void {
    if (callback !== undefined && own.targets.has(callback[0])) own.called = callback;
    this.#tasks.delete(own.key);
    this.#touched.add(own);
  }

  #append(own: ModelTask): void {
    this.#tasks.delete(own.key);
    this.#tasks.set(own.key, own);
    this.#touched.add(own);
  }

  #touch(object: string, key: string): ModelTask | undefined {
    const own = this.#tasks.get(key);
    if (own?.object !== object) return undefined;
    this.#touched.add(own);
    return own;
  }

  #compare(): void {
    for (const { object, key, task, due, failures, lease, called } of this.#touched) {
      const stored = this.#read(object, key);
      expectThat(this.#tasks.has(key) === (stored !== undefined), "tasks follow their calls", () => {
        return `the task ${key} ${stored === undefined ? "is not stored" : "is stored after its end"}`;
      });
      for (const [target] of callbacksOf(task)) {
        const [actual, expected] = [this.#read(target, key)?.method, called?.[0] === target ? called[1] : undefined];
        expectThat(actual === expected, "each callback once", () => {
          return `the task ${key} calls ${actual ?? "nothing"} of "${target}" instead of ${expected ?? "nothing"}`;
        });
      }
      if (stored === undefined) continue;
      const actual = JSON.stringify({ due: stored.due, failures: stored.failures ?? 0, lease: stored.lease });
      const expected = JSON.stringify({ due, failures, lease });
      expectThat(actual === expected, "attempts follow the policy", () => {
        return `the task ${key} has ${actual} instead of ${expected}`;
      });
    }
    this.#touched.clear();
  }
}
