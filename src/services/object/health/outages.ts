import { classIn, queueObject, SINGLETON } from "../common/object-names.ts";
import { callSource } from "../executor/call-failure.ts";
import { type ActivityKind, MINUTE_MS, OTHER_NAME, type Step } from "../store/activity/format.ts";

/** For how long an outage lasts after its latest fault, at least. */
export const RECENT_MS = 5 * MINUTE_MS;
/** How far back outcomes count. A quiet method or queue has too few recent ones. */
export const SERIES_MS = 60 * MINUTE_MS;
/** Whole minutes are taken, from the latest back, until they have this many outcomes. So the verdict follows a change quickly. */
const SAMPLE = 20;
/** This many faults are an outage if nothing has succeeded. As many more successes than faults end one. */
const FEW = 3;

/**
 * An outage is a lead of the faults by `lead`, where a success counts `success` times against it, and another failure `other` times.
 * Work has a fault only in its first failure, so if one task in ten always fails, the chance of a lead of 4 is (1/9)^4.
 */
const WORK = { lead: 4, success: 1, other: 0 };
const CALLS = { lead: 5, success: 4, other: 1 / 3 };

/**
 * Retries are an outage too if they lead in the same way. They count back to at least `faults` first failures, and so together with
 * the successes of the same batch. If one task in ten always fails, only half of those attempts do.
 */
const RETRIES = { lead: 30, success: 3, faults: 8 };

/** The recent calls of a method, or the recent attempts of a queue or of a class's timers, most of which have failed. */
export interface Outage {
  /** The method's name, if it is one of calls. */
  readonly method: string | undefined;
  readonly attempts: number;
  readonly failed: number;
  /** When the first minute of those attempts began, in milliseconds since 1970. */
  readonly since: number;
  /** Whether several items have failed that are not among the failed work now: they are retrying, or have ended with `onFailure`. */
  readonly isWidespread: boolean;
  /** Whether only its retries show it. Then it is over once the only work left is scheduled for later. */
  readonly isOfRetries?: true;
}

type Minute = { readonly at: number } & Record<"attempts" | "failed" | "faults" | "items", number>;

/**
 * The outages that last at `now`.
 * @param steps minutes, for up to {@link SERIES_MS}.
 * @param hasClasses false for the object of `replicate`.
 * @returns by the class of the timers or of the queue's pseudo-object, or by `callSource`.
 */
export function findOutages(steps: readonly Step[], hasClasses: boolean, now: number): Map<string, Outage> {
  const bySource = new Map<string, { method: string | undefined; minutes: Map<number, Minute> }>();
  for (const [, at, figures] of steps) {
    for (const [kind, name, count, failed, faults, items] of figures) {
      const source = sourceOf(kind, name, hasClasses);
      if (source === undefined) continue;
      const own = bySource.get(source) ?? { method: kind === "call" ? name : undefined, minutes: new Map() };
      const minute: Minute = own.minutes.get(at) ?? { at, attempts: 0, failed: 0, faults: 0, items: 0 };
      bySource.set(source, own);
      own.minutes.set(at, add(minute, { at, attempts: count, failed, faults, items }));
    }
  }
  const outages = new Map<string, Outage>();
  for (const [source, { method, minutes }] of bySource) {
    const all = [...minutes.values()].sort((one, other) => other.at - one.at);
    const outage = outageIn(all, method, now) ?? retriesIn(all, now);
    if (outage !== undefined) outages.set(source, outage);
  }
  return outages;
}

function sourceOf(kind: ActivityKind, name: string, hasClasses: boolean): string | undefined {
  if (kind === "task") return classIn(queueObject(name));
  if (kind === "timer") return hasClasses ? name.split(".")[0] : SINGLETON;
  return kind === "call" && name !== OTHER_NAME ? callSource(name) : undefined;
}

function add(one: Minute, { at, attempts, failed, faults, items }: Minute): Minute {
  const counts = { attempts: one.attempts + attempts, failed: one.failed + failed, faults: one.faults + faults };
  return { at, ...counts, items: one.items | items };
}

/** @param minutes the latest first. */
function outageIn(minutes: readonly Minute[], method: string | undefined, now: number): Outage | undefined {
  const rule = method === undefined ? WORK : CALLS;
  let sum: Minute = { at: now, attempts: 0, failed: 0, faults: 0, items: 0 };
  for (const [index, minute] of minutes.entries()) {
    sum = add(sum, minute);
    const { attempts, failed, faults, items } = sum;
    const [successes, earlier] = [attempts - failed, minutes[index + 1]];
    const isSample = (rule === CALLS ? attempts : faults + successes) >= SAMPLE;
    // A few calls in a row may fail by chance, so they are judged with the other recent ones.
    const isEarly = rule === CALLS && !isSample && earlier !== undefined && earlier.at >= now - RECENT_MS;
    const lead = faults - rule.success * successes - rule.other * (failed - faults);
    if (!isEarly && lead >= (earlier === undefined && successes === 0 ? FEW : rule.lead)) {
      return lasts(minutes.slice(0, index + 1), now)
        ? { method, attempts, failed, since: minute.at, isWidespread: hasSeveral(items) }
        : undefined;
    }
    if (isSample || successes - faults >= FEW) break;
  }
  return undefined;
}

/** The outage of a source whose work keeps failing, although first failures no longer outnumber its successes. */
function retriesIn(minutes: readonly Minute[], now: number): Outage | undefined {
  let sum: Minute = { at: now, attempts: 0, failed: 0, faults: 0, items: 0 };
  for (const [index, minute] of minutes.entries()) {
    sum = add(sum, minute);
    const { attempts, failed, faults, items } = sum;
    const successes = attempts - failed;
    if (failed - RETRIES.success * successes >= RETRIES.lead && faults >= RETRIES.faults && hasSeveral(items)) {
      return lasts(minutes.slice(0, index + 1), now)
        ? { method: undefined, attempts, failed, since: minute.at, isWidespread: true, isOfRetries: true }
        : undefined;
    }
    if (successes - failed >= FEW) break;
  }
  return undefined;
}

/** @param items has a bit for each task or timer. */
function hasSeveral(items: number): boolean {
  return (items & (items - 1)) !== 0;
}

/** Whether the latest fault is recent, or no older than two of the usual gaps, so that the warning of a quiet source is steady. */
function lasts(minutes: readonly Minute[], now: number): boolean {
  const times = minutes.filter(({ faults, items }) => faults > 0 || items !== 0).map(({ at }) => at);
  const gapMs = (Math.max(...times) - Math.min(...times)) / Math.max(1, times.length - 1);
  return now - Math.max(...times) <= Math.max(RECENT_MS, 2 * gapMs);
}
