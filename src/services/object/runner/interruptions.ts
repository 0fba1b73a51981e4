import { MAX_INTERRUPTIONS } from "../common/limits.ts";
import { classIn } from "../common/object-names.ts";
import type { RowPage } from "../store/protocol.ts";
import type { Invocation } from "./runner.ts";

/** The two sequences of a batch. */
export type Lane = "timers" | "calls";

/**
 * The site at which a method accesses an object: its class and name, how many objects it has used by then, and the
 * object's class.
 */
export function siteOf({ object, method }: Invocation, reach: number, reached: string): string {
  return `${classIn(object)} ${method} ${reach} ${classIn(reached)}`;
}

/** Why a method needs another object in each run: it generates ids, or picks among stored objects. */
type Variation = "generates" | "picks";

/** An object for which a call was interrupted. */
interface CacheMiss {
  readonly site: string;
  readonly object: string;
  /** All objects that the call had accessed. */
  readonly reached: readonly string[];
  isAbsent: boolean;
}

/** Retry state of a lane's head. */
class Attempts {
  /** The number of batches since the lane's head last completed. */
  count = 0;
  /** Whether it was interrupted in the latest batch. */
  isStuck = false;
  /** The object that the lane was missing in the latest batch, and in the one before. */
  miss: CacheMiss | undefined;
  previousMiss: CacheMiss | undefined;
  /** The sites at which it needs another object in each run. */
  readonly sites = new Map<string, Variation>();
}

/**
 * Ensures that interrupted calls terminate. Loading what a call was missing is not enough: a method that generates an
 * id, such as a random one, misses a different object in each run. Once it has done so at one site, an unknown object
 * at that site is assumed to be absent, which the executor checks afterwards. All other objects are loaded: a method
 * that is shown a stored object as a new one might not return. One that picks different stored objects in each run has
 * them loaded while it waits, and is eventually refused if the store does not answer in time.
 */
export class Interruptions {
  readonly #lanes = { timers: new Attempts(), calls: new Attempts() };

  /** Whether a lane made no progress in the latest batch. */
  get isStuck(): boolean {
    return this.#lanes.timers.isStuck || this.#lanes.calls.isStuck;
  }

  /** The sites at which the lane's head has needed another object in each run. */
  varyingSites(lane: Lane): ReadonlyMap<string, Variation> {
    return this.#lanes[lane].sites;
  }

  /** Whether the lane's head must fail if it is interrupted again. */
  isHopeless(lane: Lane): boolean {
    return this.#lanes[lane].count > MAX_INTERRUPTIONS;
  }

  loaded(pages: readonly RowPage[]): void {
    for (const { miss } of Object.values(this.#lanes)) {
      if (miss !== undefined)
        miss.isAbsent ||= pages.some(([object, from, rows]) => object === miss.object && from + rows === "");
    }
  }

  begin(): void {
    for (const lane of Object.values(this.#lanes)) {
      if (++lane.count > MAX_INTERRUPTIONS) lane.sites.clear();
      lane.isStuck = false;
      lane.previousMiss = lane.miss;
      lane.miss = undefined;
    }
  }

  /**
   * @param isFirst whether it is the lane's head, and so the one that was interrupted in the previous batch.
   * @param miss undefined if it lacked the answer to a query.
   */
  interrupted(name: Lane, isFirst: boolean, miss: Omit<CacheMiss, "isAbsent"> | undefined): void {
    const lane = this.#lanes[name];
    const { previousMiss } = lane;
    lane.isStuck = isFirst;
    if (miss === undefined) return;
    const { site, object } = miss;
    if (isFirst && previousMiss?.site === site && previousMiss.object !== object)
      lane.sites.set(site, previousMiss.isAbsent ? "generates" : "picks");
    lane.miss = { ...miss, isAbsent: false };
  }

  /** The object that the lane's head was missing in the previous batch. */
  previousMiss(lane: Lane): CacheMiss | undefined {
    return this.#lanes[lane].previousMiss;
  }

  /**
   * The lane's head is skipped in this batch, since that object is still loading. This does not count as an attempt.
   */
  keepWaiting(name: Lane): void {
    const lane = this.#lanes[name];
    lane.count--;
    lane.isStuck = true;
    lane.miss = lane.previousMiss;
  }

  kept(): void {
    for (const lane of Object.values(this.#lanes)) {
      if (lane.isStuck) continue;
      lane.count = 0;
      if (lane.sites.size > 0) lane.sites.clear();
    }
  }

  /** The next batch begins with the same items again, and not with the interrupted ones. */
  rolledBack(): void {
    for (const lane of Object.values(this.#lanes)) if (!lane.isStuck) lane.miss = undefined;
  }
}
