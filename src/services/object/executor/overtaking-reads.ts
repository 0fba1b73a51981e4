import { queueMicrotask } from "../../../timers.ts";
import { isLocal, type QueuedCall, timeoutOf } from "./call-queue.ts";
import { LocalReads, type LocalReadsOptions } from "./local-reads.ts";
import type { StoreClient } from "./store-client.ts";

/** How often queued reads are checked, in milliseconds. */
const POLL_MS = 20;
/** The fraction of its timeout for which a pipelined read waits for the writes before it. */
const PIPELINED_WAIT = 0.8;

/**
 * Answers linearizable reads while the executor's commands wait for room in etcd. They overtake the writes that wait,
 * and see the latest committed version, which the executor's cache may lack.
 *
 * A pipelined read is one that was made synchronously after a write. Its caller relies on their order, so it overtakes
 * only when it is about to time out.
 */
export class OvertakingReads {
  readonly #options: LocalReadsOptions;
  readonly #waitsForRoom: () => boolean;
  /** Follows the latest version, independently of the executor. */
  readonly #latest: StoreClient;
  readonly #reads: LocalReads;
  readonly #pipelined = new WeakSet<QueuedCall>();
  /** Whether a write was submitted since the last microtask. */
  #followsWrite = false;
  /** Defined while a pass is scheduled or running. */
  #cancel: (() => void) | undefined;

  constructor(options: LocalReadsOptions, waitsForRoom: () => boolean) {
    this.#options = options;
    this.#waitsForRoom = waitsForRoom;
    this.#latest = options.store.fork();
    this.#reads = new LocalReads({ ...options, store: this.#latest });
  }

  /** Called with each call that was queued. */
  submitted(call: QueuedCall): void {
    if (mayOvertake(call)) {
      if (this.#followsWrite) this.#pipelined.add(call);
      this.#schedule();
    } else if (!call.isRead && !this.#followsWrite) {
      this.#followsWrite = true;
      queueMicrotask(() => {
        this.#followsWrite = false;
      });
    }
  }

  stop(): void {
    this.#cancel?.();
  }

  #schedule(): void {
    this.#cancel ??= this.#options.clock.after(POLL_MS, () => void this.#pass());
  }

  async #pass(): Promise<void> {
    // The next pass tries again, and the executor's cycle reports the errors of the cluster.
    if (this.#waitsForRoom()) await this.#answer().catch(() => {});
    this.#cancel = undefined;
    if (this.#options.queue.unsettled().some(mayOvertake)) this.#schedule();
  }

  async #answer(): Promise<void> {
    const { queue, store, clock } = this.#options;
    const isDue = (call: QueuedCall) =>
      !this.#pipelined.has(call) || clock.now() - call.submittedAt >= PIPELINED_WAIT * timeoutOf(call);
    // Only the reads that were made before the request may use its answer.
    const reads = queue.unsettled().filter((call) => mayOvertake(call) && isDue(call));
    if (reads.length === 0) return;
    const cached = store.version;
    this.#latest.moveTo(await this.#latest.head([], { consistency: "linearizable" }));
    if (this.#latest.version === cached) await this.#reads.peek(reads);
    await this.#reads.readAside(reads);
  }
}

/** `position` is a barrier: its callers wait for the calls before it. */
function mayOvertake(call: QueuedCall): boolean {
  return call.isRead && !isLocal(call) && !(call.isBuiltin && call.method === "position");
}
