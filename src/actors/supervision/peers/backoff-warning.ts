import { RaftError } from "../../../base/errors/errors.ts";
import type { Clock } from "../../../base/time/clock.ts";

/** The timeout grows by this factor only after a stall beyond its default maximum. */
const FACTOR = 8;
/** After a single burst of stalls, as when many processes start together, the timeout falls below that factor sooner. */
const LASTING_MS = 20_000;

/** Warns once of a cluster whose election timeout stays far above the default `electionMs`. */
export class BackoffWarning {
  readonly #electionMs: readonly [number, number];
  readonly #clock: Pick<Clock, "after">;
  readonly #warn: (warning: RaftError) => void;
  #isLengthened = false;
  #state: "calm" | "watching" | "warned" = "calm";

  constructor(electionMs: readonly [number, number], clock: Pick<Clock, "after">, warn: (warning: RaftError) => void) {
    this.#electionMs = electionMs;
    this.#clock = clock;
    this.#warn = warn;
  }

  /** Takes a peer's new maximum election timeout. Followers adopt their leader's, so the latest stands for all. */
  take(maxTimeoutMs: number): void {
    this.#isLengthened = maxTimeoutMs >= FACTOR * this.#electionMs[1];
    if (!this.#isLengthened || this.#state !== "calm") return;
    this.#state = "watching";
    this.#clock.after(LASTING_MS, () => {
      this.#state = this.#isLengthened ? "warned" : "calm";
      if (this.#isLengthened) this.#warn(warningOf(this.#electionMs));
    });
  }
}

function warningOf([min, max]: readonly [number, number]): RaftError {
  const problem = `the peers stall for longer than the election timeout of ${min} to ${max} ms, so elections keep recurring`;
  const effect = "The timeout is lengthened until the stalls end, and a leader that hangs is replaced later meanwhile";
  const advice = `Give the process more CPU time or a faster disk, or set electionMs, for example to [${10 * min}, ${10 * max}]`;
  return new RaftError("ERR_TIMEOUT", `${problem}. ${effect}. ${advice}`);
}
