import { RaftError, type RaftErrorCode } from "../../../base/errors/errors.ts";
import { processWarning } from "../../../base/errors/process-warning.ts";
import { printed, STORED_LENGTH, storedStack, withDetails } from "../../../base/errors/thrown.ts";
import { counted } from "../../../base/quantities.ts";
import type { Clock } from "../../../base/time/clock.ts";
import { type Logger, logText, logWarning } from "../../../cluster/monitoring/logger.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";
import { errorGroupOf } from "../common/error-group.ts";
import { hashOf } from "../common/ids.ts";
import { quote } from "../common/limits.ts";
import { classIn, SINGLETON } from "../common/object-names.ts";
import type { FailureKind } from "../executor/feature-host.ts";
import type { KeyedTimer } from "../store/protocol.ts";

/** A repeat is logged at most this many milliseconds after it has occurred. */
const SUMMARY_MS = 60_000;
/** A kind that has not occurred for this long is forgotten, so the next outage is logged in full. */
const FORGET_MS = 600_000;
/** Further kinds are counted by their source alone, and beyond as many sources all together. */
const MAX_KINDS = 100;

interface Repeats {
  /** What the summary calls them. */
  readonly label: string;
  /** How many have not been logged yet. */
  count: number;
  latest: { readonly code: RaftErrorCode; readonly message: string };
  /** When the latest occurred, on the wall clock. */
  at: number;
}

/**
 * Logs the first failure of a kind in full, and then the number of its repeats.
 *
 * Invariant: each failure is logged or counted exactly once. While any count is above 0, a timer runs that logs it.
 */
export class FailureLog {
  readonly #logger: Logger | undefined;
  readonly #clock: Pick<Clock, "wall">;
  readonly #kinds = new Map<string, Repeats>();
  /** The next summary, with its time on the wall clock. */
  #summary: { readonly at: number; readonly timer: NodeJS.Timeout } | undefined;
  #isStopped = false;

  /** @param logger without one, the lines become warnings of the process. */
  constructor(logger: Logger | undefined, clock: Pick<Clock, "wall">) {
    this.#logger = logger;
    this.#clock = clock;
  }

  add(error: RaftError, kind: FailureKind): void {
    this.flushIfDue();
    const now = this.#clock.wall();
    for (const [key, { count, at }] of this.#kinds) if (count === 0 && now - at >= FORGET_MS) this.#kinds.delete(key);
    const [key, label] = this.#keyOf(kind);
    const latest = { code: error.code, message: printed(error.message, STORED_LENGTH) };
    const repeats = this.#kinds.get(key);
    if (repeats === undefined || this.#isStopped) {
      this.#kinds.set(key, { label, count: 0, latest, at: now });
      this.#logInFull(error);
      return;
    }
    Object.assign(repeats, { count: repeats.count + 1, latest, at: now });
    this.#summary ??= { at: now + SUMMARY_MS, timer: setTimeout(() => this.#flush(), SUMMARY_MS).unref() };
  }

  /** Follows a wall clock that is ahead of the timer, as a virtual one is. */
  flushIfDue(): void {
    if (this.#summary !== undefined && this.#summary.at <= this.#clock.wall()) this.#flush();
  }

  /** Logs the remaining counts. Later failures are logged in full. */
  stop(): void {
    this.#isStopped = true;
    this.#flush();
  }

  #keyOf({ source, text }: FailureKind): [key: string, label: string] {
    const { size } = this.#kinds;
    const key = hashOf(`${source}\0${errorGroupOf(text)}`);
    if (size < MAX_KINDS || this.#kinds.has(key)) return [key, "of the same kind"];
    return [size < 2 * MAX_KINDS || this.#kinds.has(source) ? source : "", "of various kinds"];
  }

  #logInFull(error: RaftError): void {
    if (this.#logger !== undefined) logWarning(this.#logger, error);
    else processWarning(error, storedStack(error.cause));
  }

  #flush(): void {
    clearTimeout(this.#summary?.timer);
    this.#summary = undefined;
    for (const repeats of this.#kinds.values()) {
      const { count, label, latest } = repeats;
      if (count === 0) continue;
      repeats.count = 0;
      const { code } = latest;
      const message = `${counted(count, "more failure")} ${label}; the latest: ${latest.message}`;
      if (this.#logger !== undefined) logText(this.#logger, "warn", message, { code, repeats: count });
      else processWarning({ code, message });
    }
  }
}

/** The warning for a timer that has thrown. Only its `cause` has the stack, as with tasks and consumers. */
export function timerFailureOf([object, key, timer]: KeyedTimer): [error: RaftError, kind: FailureKind] {
  const { method, due, error = "", errorDetails, failures } = timer;
  const frames = error.indexOf("\n    at ");
  const text = frames < 0 ? error : error.slice(0, frames);
  const next = due === null ? "is kept among the failedTimers()" : "is retried";
  const state = due !== null && !failures ? "waits for code that can run it" : `has failed, and ${next}`;
  const name = `the timer ${quote(key)} for ${method}()${object === SINGLETON ? "" : ` of ${quote(object)}`}`;
  const message = `${name} ${state}: ${frames < 0 ? text : withDetails(text, errorDetails)}`;
  const options = frames < 0 ? {} : { cause: Object.assign(new Error(text), { stack: error }) };
  const source = `timer ${classIn(object)} ${method} ${state}`;
  return [new RaftError("ERR_MACHINE_THREW", message, options), { source, text }];
}
