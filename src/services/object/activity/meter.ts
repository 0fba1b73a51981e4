import { crc32 } from "../../../base/bytes/crc32.ts";
import type { Failure } from "../executor/feature-host.ts";
import { bounded } from "../store/activity/figures.ts";
import {
  type ActivityKind,
  type Figures,
  HOUR_MS,
  MAX_NAMES,
  MINUTE_MS,
  OTHER_NAME,
  oldestKept,
  type Step,
  stepAt,
} from "../store/activity/format.ts";
import { bucketOf } from "./durations.ts";

/** The bits of `items` in `Figures`. */
const ITEM_BITS = 30;

/** The calls or attempts of one name. */
export class Counts {
  count = 0;
  failed = 0;
  sumMs = 0;
  /** By bucket. It has holes. */
  readonly durations: number[] = [];

  add(ms: number, bucket: number, hasFailed: boolean): void {
    this.count++;
    if (hasFailed) this.failed++;
    this.sumMs += ms;
    this.durations[bucket] = (this.durations[bucket] ?? 0) + 1;
  }
}

/** What is counted for a name in the present minute. */
interface Current {
  readonly counts: Counts;
  readonly total: Counts;
  /** The run times of a method's calls, which are not stored. */
  readonly runs: Counts;
  faults: number;
  items: number;
}

type ByName<Value> = Readonly<Record<ActivityKind, Map<string, Value>>>;

/**
 * Counts the activity of this process by minute and by hour, until it is taken to be stored. What is never taken expires as it does in
 * the store, so the memory is bounded also in a read-only process.
 */
export class ActivityMeter {
  /** The counts since the start, of the first {@link MAX_NAMES} names of each kind and of all others. */
  readonly totals: ByName<Counts> = byName();
  #current: ByName<Current> = byName();
  #minute = 0;
  /** The earlier minutes and their hours, by resolution and start. */
  readonly #steps = new Map<string, Step>();
  /** The calls of the last hour before `#current`, each with the start of its minute. */
  #earlierCalls: (readonly [at: number, calls: Map<string, Current>])[] = [];

  /** @param now on the wall clock. */
  add(kind: ActivityKind, name: string, ms: number, failure: Failure | undefined, now: number, runMs?: number): void {
    if (now < this.#minute || now >= this.#minute + MINUTE_MS) this.endMinute(now);
    const current = this.#current[kind].get(name) ?? this.#begin(kind, name);
    const bucket = bucketOf(ms);
    current.counts.add(ms, bucket, failure !== undefined);
    current.total.add(ms, bucket, failure !== undefined);
    if (runMs !== undefined) current.runs.add(runMs, bucketOf(runMs), false);
    if (failure?.fault === undefined) return;
    const { item, isRetry } = failure.fault;
    if (!isRetry) current.faults++;
    if (item !== undefined) current.items |= 1 << (crc32(item) % ITEM_BITS);
  }

  /** All that has not been taken. A step may be listed twice, each time with a part of its figures. */
  get steps(): Step[] {
    return [...this.#steps.values(), ...this.#currentSteps()];
  }

  /** The counts of a method's calls in the last hour. */
  callsOf(name: string, now: number): Current[] {
    return this.#callsSince(now - HOUR_MS).flatMap(([, calls]) => calls.get(name) ?? []);
  }

  /** Makes the counts so far available to {@link take}. */
  endMinute(now: number): void {
    for (const [resolution, at, figures] of this.#currentSteps()) {
      const key = `${resolution} ${at}`;
      this.#steps.set(key, [resolution, at, bounded([...(this.#steps.get(key)?.[2] ?? []), ...figures])]);
    }
    for (const [key, [resolution, at]] of this.#steps) if (at < oldestKept(resolution, now)) this.#steps.delete(key);
    this.#earlierCalls = this.#callsSince(now - HOUR_MS);
    this.#current = byName();
    this.#minute = stepAt(now, MINUTE_MS);
  }

  /** Removes and returns steps, up to the one with which their JSON reaches this length. */
  take(maxLength: number): Step[] {
    const taken: Step[] = [];
    let length = 0;
    for (const [key, step] of this.#steps) {
      if (length >= maxLength) break;
      this.#steps.delete(key);
      taken.push(step);
      length += JSON.stringify(step).length;
    }
    return taken;
  }

  #callsSince(from: number) {
    const all = [...this.#earlierCalls, [this.#minute, this.#current.call] as const];
    return all.filter(([at, calls]) => at >= from && calls.size > 0);
  }

  #begin(kind: ActivityKind, name: string): Current {
    const totals = this.totals[kind];
    const totalName = totals.has(name) || totals.size < MAX_NAMES ? name : OTHER_NAME;
    const total = totals.get(totalName) ?? new Counts();
    const current = { counts: new Counts(), total, runs: new Counts(), faults: 0, items: 0 };
    totals.set(totalName, total);
    this.#current[kind].set(name, current);
    return current;
  }

  #currentSteps(): Step[] {
    const figures = Object.entries(this.#current).flatMap(([kind, names]) =>
      Array.from(
        names,
        ([name, { counts, faults, items }]): Figures => [
          kind as ActivityKind,
          name,
          counts.count,
          counts.failed,
          faults,
          items,
          pairsOf([counts]),
        ],
      ),
    );
    if (figures.length === 0) return [];
    return ([MINUTE_MS, HOUR_MS] as const).map((resolution) => [resolution, stepAt(this.#minute, resolution), figures]);
  }
}

/** The durations of all of them, as in `Figures`. */
export function pairsOf(all: readonly Counts[]): number[] {
  const sums: number[] = [];
  for (const { durations } of all) {
    durations.forEach((count, bucket) => {
      sums[bucket] = (sums[bucket] ?? 0) + count;
    });
  }
  return sums.flatMap((count, bucket) => [bucket, count]);
}

function byName<Value>(): ByName<Value> {
  return { call: new Map(), timer: new Map(), task: new Map(), consumer: new Map() };
}
