import type { Clock } from "../base/clock.ts";
import { AGREEMENT_MS, type LogTime } from "./log-time.ts";
import type { Presence, Report } from "./presence.ts";

/** The least time between two requests for the other hosts' clocks, in milliseconds. */
const PAUSE_MS = 2_000;

const SLEWING =
  "the hosts' clocks differ by over a second, or not all have confirmed a step forward, so the clock that commands " +
  "see is only slewed. Synchronize their clocks, and upgrade those that run an earlier version of flotilla. " +
  "If this host is the only one and its clock is right, restart it";

export interface ClockAgreementOptions {
  readonly clock: Clock;
  readonly time: LogTime;
  readonly presence: Presence;
  readonly warn: (message: string) => void;
}

/**
 * Steps the log's time forward when the wall clocks have, as after a suspend.
 *
 * A step cannot be taken back. So it goes only as far as the earliest clock of all hosts that have a key, and is not
 * taken if one of them is silent or reports no wall clock. A host that has seen a clock disagree never steps alone,
 * since its own may be the wrong one.
 */
export class ClockAgreement {
  readonly #options: ClockAgreementOptions;
  #hasSeenDisagreement = false;
  /** When the other hosts may be asked again. Infinity while they are being asked. */
  #askAt = Number.NEGATIVE_INFINITY;

  constructor(options: ClockAgreementOptions) {
    this.#options = options;
  }

  /** Tries a step if the log's time lags behind the wall clock. */
  check(): void {
    if (this.#lags) void this.#ask();
  }

  /**
   * Another host has published a report. One that seems behind may only be late, which a fresh one will show. While a
   * step is pending it counts at once, since that host may leave before it answers.
   */
  seen(report: Report): void {
    const wall = this.#options.clock.wall();
    if (this.#hasSeenDisagreement || !disagrees(report, wall, wall)) return;
    this.#hasSeenDisagreement = this.#lags;
    void this.#ask();
  }

  get #lags(): boolean {
    const { clock, time } = this.#options;
    return time.isBehind(clock.wall(), clock.now());
  }

  async #ask(): Promise<void> {
    const { clock, time, presence, warn } = this.#options;
    if (clock.now() < this.#askAt) return;
    this.#askAt = Number.POSITIVE_INFINITY;
    const askedAt = clock.wall();
    const reports = await presence.requestAllReports().catch(() => undefined);
    this.#askAt = clock.now() + PAUSE_MS;
    if (reports === undefined) return;
    const hasDisagreement = reports.some((report) => report !== undefined && disagrees(report, askedAt, clock.wall()));
    this.#hasSeenDisagreement ||= hasDisagreement;
    // A host without a wall clock in its report agrees to no step.
    const agreed = Math.min(clock.wall(), ...reports.map((report) => report?.wall ?? 0));
    const mayStep = reports.length > 0 || !this.#hasSeenDisagreement;
    if (mayStep && time.isBehind(agreed, clock.now())) time.advance(agreed, clock.now());
    if (hasDisagreement || this.#lags) warn(SLEWING);
  }
}

/**
 * Whether a report that was written between two readings of this host's wall clock shows another time. Earlier versions
 * report only the log's time, which follows their clock.
 */
function disagrees({ wall, time }: Report, from: number, to: number): boolean {
  const theirs = wall ?? time;
  return theirs !== undefined && (theirs < from - AGREEMENT_MS || theirs > to + AGREEMENT_MS);
}
