import { crc32 } from "../../../base/bytes/crc32.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { isObject } from "../../../base/is-object.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { integerIn } from "../../../base/options/option-types.ts";
import { backoff } from "../../../base/time/backoff.ts";

/**
 * The retry policy for a timer or task that throws. Each delay is twice the one before, and is shortened by up to a
 * half at random (jitter), so that simultaneous failures are not retried simultaneously. With both `attempts` and
 * `forMs`, the first to be reached ends the retries.
 */
export interface RetryPolicy {
  /** The most attempts, including the first. Default: 10, or no limit with `forMs`. */
  readonly attempts?: number | undefined;
  /** For how many milliseconds after the first failure to retry. The last attempt is at the end of that time. */
  readonly forMs?: number | undefined;
  /** The first delay, in milliseconds. Default 1,000. */
  readonly firstDelayMs?: number | undefined;
  /** The longest delay, in milliseconds. Default one hour, or `firstDelayMs` if that is longer. */
  readonly maxDelayMs?: number | undefined;
}

const PERMANENT = Symbol.for("flotilla.PermanentError");

/**
 * An error that a retry would not fix. A timer or a task that throws it fails permanently, without further attempts.
 */
export class PermanentError extends Error {
  override name = "PermanentError";
}

// A thread may hold several copies of flotilla, so `instanceof` would not work.
Object.defineProperty(PermanentError.prototype, PERMANENT, { value: true });

export function isPermanent(thrown: unknown): boolean {
  return isObject(thrown) && unlessThrown(() => PERMANENT in thrown) === true;
}

const LATER = Symbol.for("flotilla.RetryLater");

/**
 * Makes a timer or a task try again after a time, as for a provider's `Retry-After`. That is no failure, and uses up no
 * attempt. The policy's `forMs` still applies, and counts from the first failure or `RetryLater`.
 */
export class RetryLater extends Error {
  override name = "RetryLater";
  /** The delay in milliseconds, 0 or more. */
  readonly ms: number;

  /**
   * @param ms the delay in milliseconds, up to a century. A negative one, as for a time that has just passed, means now.
   * @throws RaftError `ERR_INVALID_OPTION`
   */
  constructor(ms: number, options?: ErrorOptions) {
    const delay = Number.isFinite(ms) ? Math.max(0, ms) : ms;
    if (!isDelay(delay)) throw invalidOption("RetryLater", `a number of milliseconds up to ${MAX_VALUE}`, ms);
    super(`try again in ${delay} ms`, options);
    this.ms = delay;
  }
}

Object.defineProperty(RetryLater.prototype, LATER, { value: true });

/** The delay that a {@link RetryLater} asks for; undefined for anything else. */
export function delayOf(thrown: unknown): number | undefined {
  const ms = unlessThrown(() => (isObject(thrown) && LATER in thrown ? Reflect.get(thrown, "ms") : undefined));
  return isDelay(ms) ? ms : undefined;
}

function isDelay(ms: unknown): ms is number {
  return typeof ms === "number" && ms >= 0 && ms <= MAX_VALUE;
}

const ATTEMPTS = 10;
const FIRST_DELAY_MS = 1_000;
const MAX_DELAY_MS = 3_600_000;
/** A century, which keeps the sum with any present time a valid date. */
const MAX_VALUE = 36_525 * 86_400_000;
const WHOLE = integerIn(1, MAX_VALUE);
const RETRY = strictOptions<RetryPolicy>("retry.", {
  attempts: WHOLE,
  forMs: WHOLE,
  firstDelayMs: WHOLE,
  maxDelayMs: WHOLE,
});

/** A copy without undefined properties. @throws RaftError `ERR_INVALID_OPTION` */
export function readRetryPolicy(policy: unknown): RetryPolicy {
  RETRY.check(policy);
  return Object.fromEntries(Object.entries(policy as object).filter(([, value]) => value !== undefined));
}

/** What a timer or task stores of its attempts; see `Timer`. */
interface Attempted {
  readonly retry?: RetryPolicy;
  readonly failures?: number;
  readonly failingSince?: number;
  readonly postponedSince?: number;
}

/** The time from which `forMs` counts, for an attempt that has not succeeded at `now`. */
export function failingSince({ failures = 0, failingSince: since, postponedSince }: Attempted, now: number): number {
  return postponedSince ?? (failures === 0 ? now : (since ?? now));
}

/**
 * What a {@link RetryLater} changes; undefined if `forMs` has passed. The store uses this for tasks, so its results must
 * never change.
 */
export function postponed(
  attempted: Attempted,
  ms: number,
  now: number,
): { due: number; postponedSince?: number } | undefined {
  // Without a delay, a timer would keep its executor busy.
  const due = Math.ceil(now + Math.max(1, ms));
  const { forMs } = attempted.retry ?? {};
  if (forMs === undefined) return { due };
  const since = failingSince(attempted, now);
  return now < since + forMs ? { due: Math.min(due, Math.ceil(since + forMs)), postponedSince: since } : undefined;
}

/** A series of failed attempts. */
export interface Failures {
  readonly count: number;
  /** When the first one failed, in milliseconds since 1970. */
  readonly since: number;
  /** Identifies what has failed. It seeds the jitter, so that simulations are reproducible. */
  readonly subject: string;
}

/**
 * When the next attempt is due, in milliseconds since 1970; null if none follows. The store uses this for tasks, so its results
 * must never change.
 * @param policy without one there are ten attempts without jitter, which span 8.5 minutes.
 */
export function nextAttempt(
  policy: RetryPolicy | undefined,
  { count, since, subject }: Failures,
  now: number,
): number | null {
  const { forMs = Number.POSITIVE_INFINITY, firstDelayMs = FIRST_DELAY_MS } = policy ?? {};
  const { attempts = Number.isFinite(forMs) ? Number.POSITIVE_INFINITY : ATTEMPTS } = policy ?? {};
  const { maxDelayMs = Math.max(MAX_DELAY_MS, firstDelayMs) } = policy ?? {};
  if (count >= attempts || now >= since + forMs) return null;
  const share = policy === undefined ? 1 : 1 - crc32(`${subject} ${since} ${count}`) / 2 ** 33;
  return Math.ceil(Math.min(since + forMs, now + share * backoff([firstDelayMs, maxDelayMs], count - 1)));
}
