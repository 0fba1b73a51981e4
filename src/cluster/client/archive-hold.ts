import { RaftError } from "../../base/errors/errors.ts";
import { type Clock, sleep } from "../../base/time/clock.ts";
import { kindOfModule } from "../../machine/release/kinds.ts";
import type { ArchiveRequest } from "./archived.ts";
import type { Call } from "./call.ts";
import type { StallCause } from "./stall-cause.ts";

/** While a wait lasts, the archiver is asked this often what keeps it, in milliseconds. */
const ASK_WHY_MS = 250;

/** Delivers the outcome of a call, or fails the call with the reason why it will never be archived. */
type Release = (error: RaftError | undefined) => void;

/** Whether a cluster's client holds its outcomes. Objects do that themselves, since their executor must not wait. */
export function holdsOutcomes(options: {
  readonly archive: { readonly wait?: string | undefined } | undefined;
  readonly machine: { readonly module: string | undefined };
}): boolean {
  return options.archive?.wait === "all" && kindOfModule(options.machine.module) !== "objects";
}

/**
 * Implements `archive.wait: "all"` for a state machine: holds results, answers and the machine's errors until a restore would
 * contain the state that they reflect. The calls stay pending, so their deadlines, signals and `maxPendingBytes` apply.
 *
 * Invariant: a request to the archiver releases only the outcomes that had arrived before it, in their order. Their state was
 * committed by then, so the request covers it.
 */
export class ArchiveHold {
  /** The archive's last failure during the present wait. */
  failure: StallCause;
  readonly #archived: (request: ArchiveRequest) => Promise<void>;
  readonly #clock: Clock;
  readonly #held = new Map<Call, Release>();
  /** Ends the present wait. */
  #waiting: AbortController | undefined;
  #isRunning = false;

  constructor(archived: (request: ArchiveRequest) => Promise<void>, clock: Clock) {
    this.#archived = archived;
    this.#clock = clock;
  }

  add(call: Call, release: Release): void {
    this.#held.set(call, release);
    if (this.#isRunning) return;
    this.#isRunning = true;
    // The other outcomes of the same reply share the request.
    this.#clock.microtask(() => void this.#run());
  }

  /** The call has ended for another reason. */
  remove(call: Call): void {
    if (this.#held.delete(call) && this.#held.size === 0) this.#waiting?.abort();
  }

  /** Resolves when a call that was answered now would be released. @throws RaftError as `Supervisor.archived` does. */
  probe(timeoutMs: number): Promise<void> {
    return this.#archived({ timeoutMs, onlyIfBehind: true });
  }

  async #run(): Promise<void> {
    while (this.#held.size > 0) {
      const calls = [...this.#held.keys()];
      const error = await this.#wait();
      for (const call of calls) {
        const release = this.#held.get(call);
        this.#held.delete(call);
        release?.(error);
      }
    }
    this.#isRunning = false;
  }

  /** It has no timeout, since a repeated request would go to the back of the archiver's queue. */
  async #wait(): Promise<RaftError | undefined> {
    const waiting = new AbortController();
    const { signal } = waiting;
    this.#waiting = waiting;
    void this.#followFailures(signal);
    try {
      await this.#archived({ timeoutMs: Number.POSITIVE_INFINITY, signal, onlyIfBehind: true });
      this.failure = undefined;
      return undefined;
    } catch (error) {
      return error as RaftError;
    } finally {
      this.#waiting = undefined;
      waiting.abort();
    }
  }

  /** The archiver names its last failure only when a request times out. */
  async #followFailures(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#clock, ASK_WHY_MS, signal);
      if (signal.aborted) return;
      await this.#archived({ timeoutMs: 0, signal, onlyIfBehind: true }).catch(({ cause }: RaftError) => {
        if (!signal.aborted && cause instanceof RaftError) this.failure = cause;
      });
    }
  }
}
