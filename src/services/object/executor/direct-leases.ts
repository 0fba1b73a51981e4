import { append } from "../../../base/group.ts";
import { nextAttempt } from "../schedules/retry.ts";
import { CHANGE_TASK, type Effect, type Exchanged, PAUSE, TASK, type Task } from "../store/protocol.ts";

/** The terms on which a worker takes new tasks. */
export interface DirectLease {
  /** Names the attempts. */
  readonly lease: string;
  /** The end of the lease, on the wall clock. */
  readonly due: number;
  /** Called once, when the commit has ended. @param isApplied false also if its outcome is unknown. */
  readonly settle: (isApplied: boolean) => void;
}

/** Offers a worker the due tasks that a commit will add to its queue. @returns undefined unless it takes them all. */
export type TaskTaker = (tasks: Exchanged["leased"]) => DirectLease | undefined;

/** The effects to commit, and the leases to settle afterwards. */
export interface LeasedEffects {
  readonly effects: readonly Effect[];
  readonly leases: readonly DirectLease[];
}

/**
 * Lets a commit store its new tasks as already leased to a waiting worker of the same process, which saves that worker a
 * command. The store does not check such a lease, so a task that a group, a rate or a pause might hold back must not get one. Only
 * the sole owner of a store can know that a queue has no rate and is not paused.
 *
 * Without direct leases, a lone caller completes a third fewer calls that have a task and its callback.
 */
export class DirectLeases {
  /** By the queue's pseudo-object. */
  readonly #takers = new Map<string, TaskTaker>();
  /** The pseudo-objects of the queues that may be paused. A pause counts once it is sent, and its end once that is applied. */
  readonly #paused = new Set<string>();

  /** Takes note of the queues that are paused when the executor opens. */
  opened(paused: readonly string[]): void {
    for (const object of paused) this.#paused.add(object);
  }

  /** Takes note of a commit that was applied. */
  committed(effects: readonly Effect[]): void {
    if (this.#paused.size === 0) return;
    for (const [op, object, isPaused] of effects) {
      if (op !== PAUSE) continue;
      if (isPaused) this.#paused.add(object);
      else this.#paused.delete(object);
    }
  }

  /** Offers a queue's new tasks to `taker`, until the returned function is called. */
  offerTo(object: string, taker: TaskTaker): () => void {
    this.#takers.set(object, taker);
    return () => {
      if (this.#takers.get(object) === taker) this.#takers.delete(object);
    };
  }

  /** Leases the tasks among these effects that a worker takes. @param now on the wall clock. */
  grant(effects: readonly Effect[], now: number): LeasedEffects {
    for (const effect of effects) if (effect[0] === PAUSE) this.#paused.add(effect[1]);
    if (this.#takers.size === 0) return { effects, leases: [] };
    const granted = new Map<string, DirectLease>();
    for (const [object, tasks] of leasableTasks(effects, now)) {
      const terms = this.#paused.has(object) ? undefined : this.#takers.get(object)?.(tasks);
      if (terms !== undefined) granted.set(object, terms);
    }
    const withLease = (effect: Effect): Effect => {
      if (effect[0] !== TASK) return effect;
      const [, object, key, task] = effect;
      const terms = granted.get(object);
      if (terms === undefined || task === null || !isDue(task, now)) return effect;
      return [TASK, object, key, { lease: terms.lease, ...task, due: terms.due }];
    };
    return { effects: granted.size === 0 ? effects : effects.map(withLease), leases: [...granted.values()] };
  }
}

/** The new tasks that are due, for each queue to which the effects only add tasks with a retry and no group. */
function leasableTasks(effects: readonly Effect[], now: number): Map<string, Exchanged["leased"]> {
  const queues = new Map<string, [key: string, task: Task][]>();
  const excluded = new Set<string>();
  for (const effect of effects) {
    if (effect[0] === CHANGE_TASK) excluded.add(effect[1]);
    if (effect[0] !== TASK) continue;
    const [, object, key, task] = effect;
    if (task === null || task.group !== undefined || !hasRetry(key, task, now)) excluded.add(object);
    else if (isDue(task, now)) append(queues, object, [key, task]);
  }
  for (const object of excluded) queues.delete(object);
  return queues;
}

/** A process that exits right after the call loses the attempt before its handler has run, so there must be another. */
function hasRetry(key: string, { retry = {} }: Task, now: number): boolean {
  return nextAttempt(retry, { count: 1, since: now, subject: key }, now) !== null;
}

function isDue({ due }: Task, now: number): boolean {
  return due !== null && due <= now;
}
