import type { Clock } from "./clock.ts";
import type { Sizes } from "./log-sizes.ts";

/** How long the other hosts leave the next state to the one whose batch made it due, in milliseconds. */
const OTHERS_WAIT_MS = 5_000;
/** The wait after an attempt, in which its manifest arrives or the host with the lock gets on, in milliseconds. */
const REST_MS = 200;

/** The surroundings of a {@link StateSchedule}. */
export interface StateScheduleOptions {
  readonly clock: Clock;
  readonly sizes: Sizes;
  /** A state is due when the log has as many bytes as the last one, within these bounds. The upper one wins. */
  readonly minLogBytes: number;
  readonly maxLogBytes: () => number;
  /** Tries to write a state. It must not reject. */
  readonly write: () => Promise<void>;
}

/** Decides when this host tries to write a state. It makes one attempt at a time, and none if another host has written one meanwhile. */
export class StateSchedule {
  readonly #options: StateScheduleOptions;
  /** Infinity if no attempt is due, and -Infinity during one. */
  #dueAt = Number.POSITIVE_INFINITY;
  /** For each kind of batch that arrived during an attempt, whether it is this host's. They are judged afterwards. */
  readonly #meanwhile = new Set<boolean>();

  constructor(options: StateScheduleOptions) {
    this.#options = options;
  }

  /** The log has grown by a batch. @param isMine whether this host has put it. */
  grown(isMine: boolean): void {
    const { sizes, minLogBytes, maxLogBytes } = this.#options;
    const dueBytes = Math.min(Math.max(minLogBytes, sizes.state), maxLogBytes());
    if (this.#dueAt === Number.NEGATIVE_INFINITY) this.#meanwhile.add(isMine);
    else if (sizes.log >= dueBytes) this.writeAfter(isMine ? 0 : OTHERS_WAIT_MS);
  }

  writeAfter(waitMs: number): void {
    const { clock, sizes, write } = this.#options;
    const at = clock.now() + waitMs;
    if (at >= this.#dueAt) return;
    this.#dueAt = at;
    const { generation } = sizes;
    void clock.delay(waitMs).then(async () => {
      if (this.#dueAt !== at) return;
      this.#dueAt = Number.NEGATIVE_INFINITY;
      if (sizes.generation === generation) await write();
      await clock.delay(REST_MS);
      this.#dueAt = Number.POSITIVE_INFINITY;
      for (const isMine of this.#meanwhile) this.grown(isMine);
      this.#meanwhile.clear();
    });
  }
}
