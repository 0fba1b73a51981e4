import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import type { Clock } from "../../../base/time/clock.ts";

/** Passes a line to the logger. */
export type Report = (level: "info" | "warn" | "error", error: RaftError) => void;

const WARN_EVERY_MS = 60_000;

/** Reports the failures of work that is retried: the first one, then one a minute, and their end. */
export class FailureLog {
  /** The latest failure since the last success. */
  last: RaftError | undefined;
  readonly #what: string;
  readonly #clock: Clock;
  readonly #report: Report;
  #count = 0;
  #warnedAt = Number.NEGATIVE_INFINITY;
  #owesEnd = false;

  constructor(what: string, clock: Clock, report: Report) {
    this.#what = what;
    this.#clock = clock;
    this.#report = report;
  }

  /** @returns how many attempts had failed in a row before this one. */
  failed(cause: unknown): number {
    this.last = new RaftError("ERR_ARCHIVE_FAILED", messageOf(cause), { cause });
    if (this.#clock.now() >= this.#warnedAt + WARN_EVERY_MS) {
      [this.#warnedAt, this.#owesEnd] = [this.#clock.now(), true];
      const message = `${this.#what} has failed, and is retried while the app keeps running: ${this.last.message}`;
      this.#report("warn", new RaftError("ERR_ARCHIVE_FAILED", message, { cause }));
    }
    return this.#count++;
  }

  succeeded(): void {
    if (this.#owesEnd) this.#report("info", new RaftError("ERR_ARCHIVE_FAILED", `${this.#what} works again`));
    // A later outage gets its own warning, unless single failures keep alternating with successes.
    if (this.#count > 1) this.#warnedAt = Number.NEGATIVE_INFINITY;
    [this.last, this.#count, this.#owesEnd] = [undefined, 0, false];
  }
}
