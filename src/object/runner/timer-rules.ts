import { inspect, types } from "node:util";
import { RaftError } from "../../base/errors.ts";
import type { ScheduleOptions } from "../in-methods.ts";
import { checkName, MAX_KEY_BYTES, quote } from "../limits.ts";
import type { Timer } from "../store/protocol.ts";
import { isObject } from "../values/format.ts";

/** A timer that throws is attempted this many times. The delay doubles from a second, so they span 8.5 minutes. */
const MAX_ATTEMPTS = 10;
const FIRST_RETRY_MS = 1_000;
/** The longest delay of a timer that waits for other code. */
const MAX_WAIT_MS = 60_000;
/** How many characters of an error are stored. */
const ERROR_LENGTH = 2_000;
/** The latest time that a `Date` can hold. */
const MAX_TIME = 8.64e15;
const OPTIONS: readonly string[] = ["in", "at", "every", "skipMissed", "key"] satisfies (keyof ScheduleOptions)[];

/** When a timer is set, in milliseconds since 1970. */
export interface Times {
  readonly now: number;
  /** When the running timer was due; `now` in a call. After downtime it is long before `now`. */
  readonly due: number;
}

/**
 * The timer that `schedule` sets, and its key if that is not to be a new one.
 * @throws RaftError `ERR_INVALID_OPTION`, `ERR_LIMIT_EXCEEDED`
 */
export function planTimer(when: unknown, method: string, given: string, times: Times): [string | undefined, Timer] {
  const options: ScheduleOptions = isObject(when) ? when : {};
  const {
    in: delay,
    at: time,
    every: everyMs,
    skipMissed = false,
    key = everyMs === undefined ? undefined : method,
  } = options;
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined) throw invalid("when", `only ${OPTIONS.join(", ")}`, unknown);
  if ((delay ?? time ?? everyMs) === undefined || (delay !== undefined && time !== undefined)) {
    throw invalid("when", "either `in` or `at`, or `every`, such as { in: 1_000 }", when);
  }
  if (delay !== undefined && !isTime(delay)) throw invalid("in", "a number of milliseconds", delay);
  if (everyMs !== undefined && !(isTime(everyMs) && everyMs >= 1)) {
    throw invalid("every", "a number of milliseconds, 1 or more", everyMs);
  }
  const start = types.isDate(time) ? time.getTime() : time;
  if (start !== undefined && !isTime(start)) throw invalid("at", "a Date, or milliseconds since 1970", time);
  if (typeof skipMissed !== "boolean") throw invalid("skipMissed", "true or false", skipMissed);
  const first = start ?? times.now + Math.max(0, delay ?? everyMs ?? 0);
  const repeats = everyMs !== undefined && { everyMs, skipsMissed: skipMissed };
  return [
    key === undefined ? key : checkName("schedule: key", key, MAX_KEY_BYTES),
    { method, given, ...firstOccurrence(first, everyMs, times), ...repeats },
  ];
}

/**
 * A time that has passed means now, and an interval keeps its phase. A timer that catches up may set another one after
 * its own time, which keeps its place in the backlog. One at or before that time could go on for ever and starve the rest.
 */
function firstOccurrence(time: number, everyMs: number | undefined, { now, due }: Times): Pick<Timer, "at" | "due"> {
  if (time >= now || time > due) return dueAt(time);
  const at = everyMs === undefined ? now : now - ((now - time) % everyMs);
  return { at, due: Math.ceil(now) };
}

/** What replaces a timer that has run: its next occurrence, or null. */
export function successorOf({ method, given, at, everyMs, skipsMissed = false }: Timer, now: number): Timer | null {
  if (everyMs === undefined) return null;
  const intervals = skipsMissed ? Math.max(0, Math.floor((now - at) / everyMs)) + 1 : 1;
  return { method, given, ...dueAt(at + intervals * everyMs), everyMs, skipsMissed };
}

/**
 * What replaces a timer whose method has thrown. If this process's code cannot run it, as during a deployment or after
 * a rollback, that is no attempt: it waits for other code, for a quarter of the time that it is overdue.
 */
export function afterFailure(timer: Timer, thrown: unknown, now: number): Timer {
  // The round trip through UTF-8 replaces lone surrogates, which cannot be stored.
  const error = Buffer.from(describe(thrown).slice(0, ERROR_LENGTH)).toString();
  if (thrown instanceof RaftError && thrown.code === "ERR_MACHINE_MODULE") {
    return {
      ...timer,
      error,
      due: now + Math.ceil(Math.min(MAX_WAIT_MS, Math.max(FIRST_RETRY_MS, (now - timer.at) / 4))),
    };
  }
  const failures = (timer.failures ?? 0) + 1;
  return {
    ...timer,
    error,
    failures,
    due: failures < MAX_ATTEMPTS ? now + FIRST_RETRY_MS * 2 ** (failures - 1) : null,
  };
}

function describe(thrown: unknown): string {
  try {
    return typeof thrown === "string" ? thrown : inspect(thrown);
  } catch {
    return "an error that cannot be printed";
  }
}

function dueAt(time: number): Pick<Timer, "at" | "due"> {
  const at = Math.min(time, MAX_TIME);
  return { at, due: Math.ceil(at) };
}

function isTime(value: unknown): value is number {
  return typeof value === "number" && Math.abs(value) <= MAX_TIME;
}

function invalid(name: string, expected: string, value: unknown): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `schedule: ${name}: expected ${expected}, got ${quote(value)}`);
}
