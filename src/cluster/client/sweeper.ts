import type { RaftError, Warn } from "../../base/errors/errors.ts";
import { sleep } from "../../base/time/clock.ts";
import { pack } from "../../machine/codec/codec.ts";
import { NEXT_SWEEP, OWN_SWEEP } from "../../machine/sweeps.ts";
import { wholeOf } from "../../raft/entry.ts";
import { Alarm } from "./alarm.ts";
import { Call, type CallOptions, DEFAULT_OPTIONS } from "./call.ts";
import type { Proposed } from "./call-options.ts";
import type { Proposer } from "./proposer.ts";
import { Watch } from "./watch.ts";
import { WatchRounds } from "./watch-rounds.ts";

/** The least time between two queries that commands cause, in milliseconds. */
const QUERY_PAUSE_MS = 100;
/** In a backlog, this many sweeps share one round trip and one write to the disk. */
const SWEEPS_PER_STEP = 4;
/** The pause after such a step, as a multiple of its duration, if the log has gained other entries since the last one. */
const PAUSE_FACTOR = 8;
/** A step that spans an outage takes long, and no key expires during the pause after it. In milliseconds. */
const MAX_PAUSE_MS = 500;
const SENDING: CallOptions = { ...DEFAULT_OPTIONS, isIdempotent: true };

/** What a sweeper needs from its client. */
export interface SweeperHost {
  readonly proposer: Proposer;
  readonly retryMs: number;
  readonly warn: Warn;
}

/**
 * The alarm that removes the expired keys of a key-value map. A client creates it when a replica first reports a deadline,
 * and it runs until the client ends, also through a test's deploys.
 *
 * Its calls have no weight and its watch has its own rounds. So metrics do not count it, it delays no watch of the app's,
 * and it does not keep virtual time moving.
 */
export class Sweeper {
  readonly #proposer: Proposer;
  readonly #rounds: WatchRounds;
  readonly #alarm: Alarm;
  readonly #command = wholeOf(new Uint8Array(pack(OWN_SWEEP)));
  readonly #ended = new AbortController();
  /** The entry of the last sweep. */
  #index = 0;

  constructor({ proposer, retryMs, warn }: SweeperHost) {
    this.#proposer = proposer;
    this.#rounds = new WatchRounds(proposer, retryMs, proposer.pending.maxBytes, () => undefined, QUERY_PAUSE_MS);
    const host = {
      clock: proposer.clock,
      // A simulation may skip deadlines, since one sweep at the end removes the same keys.
      timer: undefined,
      // Any other failure is one of the cluster, which reports it itself.
      warn: (warning: RaftError) => warning.code === "ERR_MACHINE_THREW" && warn(warning),
      isStopped: () => proposer.stopReason !== undefined,
      propose: () => this.#sweepAll(),
      hasMore: () => false,
    };
    this.#alarm = new Alarm(host, new Watch(this.#rounds, pack(NEXT_SWEEP), undefined), "for expired keys");
    void this.#alarm.run();
  }

  /** See `Proposer.onDisconnect`. */
  onDisconnect(): void {
    if (this.#proposer.stopReason !== undefined) this.#ended.abort();
    this.#rounds.onDisconnect();
  }

  /** See `Alarm.onClockSet`. */
  onClockSet(): void {
    this.#alarm.onClockSet();
  }

  /** Sweeps until no key is due. @returns the result of one of the last sweeps. */
  async #sweepAll(): Promise<Proposed> {
    const first = await this.#sweep();
    this.#index = first.index;
    if (first.result !== true) return first;
    // While the peers apply one lane's step, they replicate the other's.
    const lanes = [this.#workOffBacklog(), this.#workOffBacklog()];
    // If one fails, the alarm retries, which must not add lanes.
    await Promise.allSettled(lanes);
    return (await Promise.all(lanes)).at(-1) as Proposed;
  }

  async #workOffBacklog(): Promise<Proposed> {
    const { clock, pending } = this.#proposer;
    for (;;) {
      const [began, calls] = [clock.now(), pending.total];
      const sweeps = Array.from({ length: SWEEPS_PER_STEP }, () => this.#sweep());
      const last = (await Promise.all(sweeps)).at(-1) as Proposed;
      if (last.result !== true) return last;
      const hasOtherEntries = last.index > this.#index + SWEEPS_PER_STEP;
      this.#index = last.index;
      await this.#pause(clock.now() - began, hasOtherEntries, calls);
    }
  }

  /**
   * Leaves the cluster to other calls. Queries leave no entries, so the pause lasts while this process makes new calls.
   * @param calls how many it had made before the step.
   */
  async #pause(stepMs: number, hasOtherEntries: boolean, calls: number): Promise<void> {
    const { clock, pending } = this.#proposer;
    for (let left = PAUSE_FACTOR; left > 0 && (hasOtherEntries || pending.total > calls); left--) {
      calls = pending.total;
      await sleep(clock, Math.min(stepMs, MAX_PAUSE_MS / PAUSE_FACTOR), this.#ended.signal);
    }
  }

  #sweep(): Promise<Proposed> {
    const proposer = this.#proposer;
    return new Promise((resolve, reject) =>
      proposer.submit(new Call(this.#command, SENDING, proposer.clock.now(), resolve, reject, 0)),
    );
  }
}
