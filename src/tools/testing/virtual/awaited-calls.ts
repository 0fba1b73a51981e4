import { RaftError } from "../../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { sleep } from "../../../base/time/clock.ts";
import type { Outcome } from "../../../base/time/outcome.ts";
import type { Call } from "../../../cluster/client/call.ts";
import type { Proposer } from "../../../cluster/client/proposer.ts";
import { LabError } from "../lab-error.ts";
import type { Awaited, VirtualTime } from "./virtual-time.ts";

/** A watch stops polling when nothing has changed for this long. In that time it has asked every peer several times. */
const IDLE_WATCH_MS = 40_000;

/** What a test awaits of a simulated cluster: the calls of its client, and those that control its peers. */
export class AwaitedCalls {
  readonly #time: VirtualTime;
  readonly #proposer: Proposer;
  readonly #seed: number;
  readonly #onThrown: (error: Error) => void;
  readonly #controls = new Map<Outcome<never>, number>();
  /** The watches that wait for a change. They do not keep time moving. */
  readonly #idle = new Set<Outcome<void>>();
  /** All attempts of a watch have the same signal, so another signal may belong to a new watch. */
  readonly #signals = new WeakSet<AbortSignal>();
  #changedAt = 0;
  #ended: Error | undefined;

  /** @param onThrown called for each call that is rejected with the error given to `end`. */
  constructor(time: VirtualTime, proposer: Proposer, seed: number, onThrown: (error: Error) => void) {
    this.#onThrown = onThrown;
    this.#time = time;
    this.#proposer = proposer;
    this.#seed = seed;
  }

  get isEmpty(): boolean {
    return this.#controls.size === 0 && this.#proposer.pending.count === 0;
  }

  list(): Awaited[] {
    const calls = this.#calls().map((call) => ({
      since: call.startedAt,
      deadline: call.deadline,
      abandon: () => call.isAwaited && this.#proposer.abandon(call, this.#hopeless()),
    }));
    const controls = Array.from(this.#controls, ([{ reject }, since]) => ({
      since,
      deadline: Number.POSITIVE_INFINITY,
      abandon: () => reject(this.#hopeless()),
    }));
    return [...calls, ...controls];
  }

  /** @throws the error given to `end`. */
  check(): void {
    if (this.#ended === undefined) return;
    this.#onThrown(this.#ended);
    throw this.#ended;
  }

  /** Keeps time moving until `begin` settles the outcome. */
  hold<Value>(begin: (outcome: Outcome<Value>) => void): Promise<Value> {
    return new Promise<Value>((resolve, reject) => {
      this.check();
      const outcome: Outcome<Value> = {
        resolve: (value) => this.#controls.delete(outcome) && resolve(value),
        reject: (error) => this.#controls.delete(outcome) && reject(error),
      };
      this.#controls.set(outcome, this.#time.now);
      this.#time.wake();
      begin(outcome);
    });
  }

  /** The client is about to admit a call. */
  onCall(call: Call): void {
    if (this.#ended instanceof LabError) this.#reject(call, this.#ended);
    else this.#time.wake();
    const { signal } = call.options;
    if (signal === undefined || this.#signals.has(signal)) return;
    this.#signals.add(signal);
    this.onChange();
  }

  /** Something has happened that may bring news to a watch. */
  onChange(): void {
    this.#changedAt = this.#time.now;
    for (const { resolve } of [...this.#idle]) resolve();
  }

  /** The pause between two attempts of a watch, which would otherwise keep time moving forever. */
  async pause(ms: number, signal: AbortSignal): Promise<void> {
    if (this.#ended instanceof LabError) this.check();
    if (this.#ended !== undefined) return;
    if (this.#time.now - this.#changedAt >= IDLE_WATCH_MS) await this.#untilChange(signal);
    if (signal.aborted) return;
    await this.hold<void>(({ resolve, reject }) => sleep(this.#time.background, ms).then(resolve, reject));
  }

  /** Rejects everything that is awaited, now and later. The client rejects its own calls when it is stopped. */
  end(error: Error): void {
    this.#ended ??= error;
    if (error instanceof LabError) for (const call of this.#calls()) this.#reject(call, error);
    for (const { reject } of [...this.#controls.keys(), ...this.#idle]) {
      this.#onThrown(error);
      reject(error);
    }
    this.#time.wake();
  }

  /** There is no limit, since the test may await something real for any time before it changes a key. */
  async #untilChange(signal: AbortSignal): Promise<void> {
    const changed = Promise.withResolvers<void>();
    this.#idle.add(changed);
    whenAborted(signal, changed.resolve);
    try {
      await changed.promise;
    } finally {
      forgetAbort(signal, changed.resolve);
      this.#idle.delete(changed);
    }
  }

  /** Settles the caller's promise first, since the client passes on only RaftErrors. */
  #reject(call: Call, error: LabError): void {
    if (call.weight === 0 || call.reject === undefined) return;
    this.#onThrown(error);
    (call.reject as (error: Error) => void)(error);
  }

  /** A session's own commands have no caller. */
  #calls(): Call[] {
    return this.#proposer.pending.all().filter((call) => call.isAwaited && call.weight > 0);
  }

  #hopeless(): RaftError {
    const message = `the call has no deadline, and cannot succeed unless the test changes something (seed ${this.#seed})`;
    return new RaftError("ERR_TIMEOUT", message);
  }
}
