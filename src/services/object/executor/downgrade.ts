import {
  CHANGE_TASK,
  DELETE,
  type Effect,
  isSubjectTo,
  RENEW,
  RETRY,
  RETRY_TASK,
  TASK,
  TIMER,
  type Timer,
} from "../store/protocol.ts";
import { renewed } from "../store/renewal.ts";

/** Reads a timer or a task from the store. */
type ReadTimer = (object: string, key: string) => Promise<Timer | undefined>;

/**
 * Rewrites a commit for an attached store before format 8, which can neither renew a timer nor answer whether a task
 * exists. The executor reads them instead. That is exact for timers, which cannot change without a conflict. A worker may
 * still end a task between the read and the commit.
 * @param now the time of the commit.
 */
export async function downgrade(
  original: readonly Effect[],
  now: number,
  read: ReadTimer,
): Promise<{ readonly effects: readonly Effect[]; readonly answers: readonly boolean[] }> {
  const effects = original.map(withoutErrorDetails);
  if (!effects.some(([op]) => op === RENEW || op === CHANGE_TASK)) return { effects, answers: [] };
  const view = new CommitView(read);
  const rewritten: Effect[] = [];
  const answers: boolean[] = [];
  for (let effect of effects) {
    if (effect[0] === RENEW) {
      const [, object, key, timer] = effect;
      effect = [TIMER, object, key, renewed(await view.get(object, key), timer) ?? timer];
    } else if (effect[0] === CHANGE_TASK) {
      const [, object, key, action] = effect;
      answers.push(isSubjectTo(action, await view.get(object, key)));
      effect = action === "cancel" ? [TASK, object, key, null] : [RETRY_TASK, object, key];
    }
    rewritten.push(effect);
    await view.follow(effect, now);
  }
  return { effects: rewritten, answers };
}

/** The earlier release would write them into an export that it cannot import. */
function withoutErrorDetails(effect: Effect): Effect {
  if (effect[0] !== TIMER || effect[3]?.errorDetails === undefined) return effect;
  const { errorDetails: _errorDetails, ...timer } = effect[3];
  return [TIMER, effect[1], effect[2], timer];
}

/** The same for a store before format 13. */
export function withoutOriginId(effect: Effect): Effect {
  if (effect[0] !== TASK || effect[3]?.originId === undefined) return effect;
  const { originId: _originId, ...task } = effect[3];
  return [TASK, effect[1], effect[2], task];
}

/** The timers and tasks of the store, after the effects so far. */
class CommitView {
  readonly #read: ReadTimer;
  /** By object and key; undefined for one that was cancelled. */
  readonly #changed = new Map<string, Map<string, Timer | undefined>>();
  readonly #deleted = new Set<string>();

  constructor(read: ReadTimer) {
    this.#read = read;
  }

  async get(object: string, key: string): Promise<Timer | undefined> {
    const changed = this.#changed.get(object);
    return changed?.has(key) || this.#deleted.has(object) ? changed?.get(key) : this.#read(object, key);
  }

  async follow(effect: Effect, now: number): Promise<void> {
    if (effect[0] === DELETE) {
      this.#changed.delete(effect[1]);
      this.#deleted.add(effect[1]);
    } else if (effect[0] === TIMER || effect[0] === TASK) this.#set(effect[1], effect[2], effect[3] ?? undefined);
    else if (effect[0] === RETRY || effect[0] === RETRY_TASK) {
      const timer = await this.get(effect[1], effect[2]);
      if (timer?.due === null) this.#set(effect[1], effect[2], { ...timer, due: now, failures: 0 });
    }
  }

  #set(object: string, key: string, timer: Timer | undefined): void {
    this.#changed.set(object, (this.#changed.get(object) ?? new Map()).set(key, timer));
  }
}
