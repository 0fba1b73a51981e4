import { classIn, queueObject, SINGLETON } from "../common/object-names.ts";
import { MINUTE_MS, type Step } from "../store/activity/format.ts";

/** How far back attempts count. */
export const RECENT_MS = 5 * MINUTE_MS;
/** How far back an unbroken series of faults counts. A quiet queue has too few recent attempts. */
export const SERIES_MS = 60 * MINUTE_MS;
/** Whole minutes are taken, from the latest back, until they have this many attempts. So the verdict follows a change quickly. */
const SAMPLE = 20;
/** Fewer faults are no outage. As many successes without a fault end one. */
const FEW = 3;

/** The recent attempts of a queue, or of a class's timers, most of which have failed. */
export interface Outage {
  readonly attempts: number;
  readonly faults: number;
  /** Whether several items have failed that are not among the failed work now: they are retrying, or have ended with `onFailure`. */
  readonly isWidespread: boolean;
}

interface Minute {
  readonly at: number;
  attempts: number;
  faults: number;
  items: number;
}

/**
 * The outages that have had a fault within {@link RECENT_MS} before `now`.
 * @param steps minutes, for up to {@link SERIES_MS}.
 * @param hasClasses false for the object of `replicate`.
 * @returns by the class of the timers, or of the queue's pseudo-object.
 */
export function findOutages(steps: readonly Step[], hasClasses: boolean, now: number): Map<string, Outage> {
  const bySource = new Map<string, Map<number, Minute>>();
  for (const [, at, figures] of steps) {
    for (const [kind, name, count, , faults, items] of figures) {
      if (kind !== "task" && kind !== "timer") continue;
      const source =
        kind === "task" ? classIn(queueObject(name)) : hasClasses ? (name.split(".")[0] as string) : SINGLETON;
      const minutes = bySource.get(source) ?? new Map<number, Minute>();
      const minute = minutes.get(at) ?? { at, attempts: 0, faults: 0, items: 0 };
      bySource.set(source, minutes.set(at, minute));
      minute.attempts += count;
      minute.faults += faults;
      minute.items |= items;
    }
  }
  const outages = new Map<string, Outage>();
  for (const [source, minutes] of bySource) {
    const all = [...minutes.values()].sort((one, other) => other.at - one.at);
    const recent = all.filter(({ at }) => at >= now - RECENT_MS);
    const broken = all.findIndex(({ attempts, faults }) => faults < attempts);
    const series = broken < 0 ? all : all.slice(0, broken);
    const outage = recent.length === 0 ? undefined : outageIn(series.length > recent.length ? series : recent);
    if (outage !== undefined) outages.set(source, outage);
  }
  return outages;
}

/** @param minutes the latest first. */
function outageIn(minutes: readonly Minute[]): Outage | undefined {
  let [attempts, faults] = [0, 0];
  for (const minute of minutes) {
    if (attempts >= (faults === 0 ? FEW : SAMPLE)) break;
    attempts += minute.attempts;
    faults += minute.faults;
  }
  if (faults < FEW || 2 * faults <= attempts) return undefined;
  // The bits are a lower bound. While others succeed, two items are one that keeps failing and a rare mishap.
  const items = minutes
    .reduce((all, minute) => all | minute.items, 0)
    .toString(2)
    .replaceAll("0", "").length;
  return { attempts, faults, isWidespread: items >= (faults === attempts ? 2 : FEW) };
}
