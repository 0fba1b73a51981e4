import type { Clock } from "../../../base/time/clock.ts";

/** The wall-clock time at which every run begins: 2026-01-01. */
export const BEGIN_MS = 1_767_225_600_000;

/** The clock of a peer. It runs at its own rate, faults can make it jump, and it survives the peer's crashes. */
export class SimClock implements Pick<Clock, "now" | "wall"> {
  /** The time that was skipped. It passes for the log's time, but not for `now`. */
  skippedMs = 0;
  readonly #worldNow: () => number;
  readonly #rate: number;
  #offset = 0;
  #wallOffset = 0;

  /** @param rate the clock's speed, relative to virtual time. */
  constructor(worldNow: () => number, rate: number) {
    this.#worldNow = worldNow;
    this.#rate = rate;
  }

  now(): number {
    return this.#worldNow() * this.#rate + this.#offset;
  }

  wall(): number {
    return this.wallAt(this.#worldNow());
  }

  /** What `wall` shows at a virtual time. Unlike a reading of the clock, this takes no time. */
  wallAt(worldTime: number): number {
    return Math.floor(BEGIN_MS + (worldTime * this.#rate + this.#offset) + this.#wallOffset);
  }

  /** The virtual time at which this clock shows `time`. */
  worldTime(time: number): number {
    return (time - this.#offset) / this.#rate;
  }

  jump(ms: number): void {
    this.#offset += ms;
  }

  jumpWall(ms: number): void {
    this.#wallOffset += ms;
  }
}
