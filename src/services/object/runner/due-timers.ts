import { append } from "../../../base/group.ts";
import {
  DELETE,
  type Effect,
  type KeyedTimer,
  RENEW,
  type RenewalCondition,
  TIMER,
  type Timer,
} from "../store/protocol.ts";
import { isKeyless } from "../store/work/keyless-timers.ts";
import { renewed } from "../store/work/renewal.ts";
import { isFullPage } from "../store/work/timers.ts";
import { timerName } from "./runner.ts";

/** A timer that is due. */
export interface DueTimer {
  readonly timer: KeyedTimer;
  readonly due: number;
  /** Its position among the timers that were read from the store; undefined if the batch has set it. */
  readonly position: number | undefined;
  /** The number of effects in the batch just after the timer was set. */
  readonly setAt: number;
}

/**
 * The timers that a batch may run, in the order of the store's index: by due time, and then in the order in which they
 * were set. They are those that were read, merged with those that the batch itself sets, such as the next occurrence of
 * an interval. So timers take effect in the same order however they are divided into batches.
 */
export class DueTimers {
  readonly #stored: readonly KeyedTimer[];
  readonly #effects: readonly Effect[];
  /** Every stored timer that is due before this time is in `#stored`. */
  readonly #horizon: number;
  /** The timers that the batch has set before the horizon, the last one first. */
  readonly #added: DueTimer[] = [];
  /** By the name of a timer or an object: how many effects the batch had once it was last set, cancelled or deleted. */
  readonly #changedAt = new Map<string, number>();
  /** The same by an object and a method, for when its keyless timers were last cancelled. */
  readonly #cancelledAt = new Map<string, number>();
  /** By the name of a timer: how the batch has renewed it since it last set it. */
  readonly #renewals = new Map<string, (readonly [Timer, RenewalCondition | undefined])[]>();
  /**
   * The first time at which a renewed timer is due if it starts anew. Only the store knows whether it does, so the timers
   * from then on wait for the next batch.
   */
  #end = Number.POSITIVE_INFINITY;
  #followed = 0;
  /** How many of the stored timers have been taken. */
  taken = 0;

  /**
   * @param stored a page of the timers that are due by `dueBy`.
   * @param effects those of the batch. They are followed as they grow.
   */
  constructor(stored: readonly KeyedTimer[], dueBy: number, effects: readonly Effect[]) {
    this.#stored = stored;
    this.#effects = effects;
    this.#horizon = isFullPage(stored) ? (stored.at(-1)?.[2].due as number) : dueBy;
  }

  /** Removes and returns the first timer that the batch has not superseded. */
  take(): DueTimer | undefined {
    for (;;) {
      this.#follow();
      const timer = this.#stored[this.taken];
      const due = timer?.[2].due ?? Number.POSITIVE_INFINITY;
      const isStoredFirst = timer !== undefined && due <= (this.#added.at(-1)?.due ?? due);
      const first = isStoredFirst ? { timer, due, position: this.taken++, setAt: 0 } : this.#added.pop();
      if (first === undefined || first.due >= this.#end) return undefined;
      if (this.current(first) !== undefined) return first;
    }
  }

  /** A timer after the batch's renewals; undefined if the batch has superseded its occurrence. */
  current(due: DueTimer): KeyedTimer | undefined {
    this.#follow();
    if (!this.#isUnchanged(due)) return undefined;
    const [object, key, first] = due.timer;
    const renewals = this.#renewals.get(timerName(object, key)) ?? [];
    const timer = renewals.reduce<Timer | undefined>((before, renewal) => renewed(before, ...renewal), first);
    return timer && [object, key, timer];
  }

  /** Whether the batch has neither replaced nor cancelled a timer, nor deleted its object. */
  #isUnchanged({ timer: [object, key, timer], setAt }: DueTimer): boolean {
    if ((this.#cancelledAt.get(timerName(object, timer.method)) ?? 0) > setAt && isKeyless(key, timer)) return false;
    const changedAt = this.#changedAt;
    return (changedAt.get(object) ?? 0) <= setAt && (changedAt.get(timerName(object, key)) ?? 0) <= setAt;
  }

  #renew(name: string, timer: Timer, condition: RenewalCondition | undefined): void {
    append(this.#renewals, name, [timer, condition]);
    this.#end = Math.min(this.#end, timer.due as number);
  }

  #follow(): void {
    while (this.#followed < this.#effects.length) {
      const effect = this.#effects[this.#followed++] as Effect;
      if (effect[0] === DELETE) this.#changedAt.set(effect[1], this.#followed);
      if (effect[0] === RENEW) this.#renew(timerName(effect[1], effect[2]), effect[3], effect[5]);
      if (effect[0] !== TIMER) continue;
      const [, object, key, timer, , isByMethod] = effect;
      if (isByMethod) this.#cancelledAt.set(timerName(object, key), this.#followed);
      this.#changedAt.set(timerName(object, key), this.#followed);
      this.#renewals.delete(timerName(object, key));
      if (timer === null || timer.due === null || timer.due >= this.#horizon) continue;
      const { due } = timer;
      const after = this.#added.findLastIndex((other) => other.due > due) + 1;
      this.#added.splice(after, 0, { timer: [object, key, timer], due, position: undefined, setAt: this.#followed });
    }
  }
}
