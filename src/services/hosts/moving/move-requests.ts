import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../../etcd/proto/messages.ts";
import { type Etcd, RetryingClient } from "../connection/etcd.ts";

/** How long etcd may be unresponsive, in milliseconds. */
export const MOVE_TIMEOUT_MS = 15_000;
/** How long a request of about a megabyte may take while etcd answers small ones, in milliseconds. */
const LARGE_TIMEOUT_MS = 300_000;
/** The interval between probes during a large request, in milliseconds. */
const PROBE_MS = 1_000;

/**
 * Retries requests until etcd has been unresponsive for {@link MOVE_TIMEOUT_MS}. Over a slow link a large request takes
 * longer than that, so small concurrent probes check that etcd is still reachable.
 */
export class MoveRequests extends RetryingClient {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #key: string;

  /** @param key a key that the user may read. */
  constructor(etcd: Etcd, clock: Clock, signal: AbortSignal, key: string) {
    super(etcd, clock, signal, MOVE_TIMEOUT_MS);
    this.#clock = clock;
    this.#signal = signal;
    this.#key = key;
  }

  override async call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
    isLarge = false,
  ): Promise<Message<ResponseOf<Name>>> {
    if (!isLarge) return super.call(method, request);
    const over = new AbortController();
    const signal = AbortSignal.any([this.#signal, over.signal]);
    try {
      const large = new RetryingClient(this.etcd, this.#clock, signal, LARGE_TIMEOUT_MS).call(method, request, true);
      return await Promise.race([large, this.#probe(signal)]);
    } finally {
      over.abort();
    }
  }

  /** Rejects when etcd is unresponsive, or with the signal's reason. */
  async #probe(signal: AbortSignal): Promise<never> {
    const requests = new RetryingClient(this.etcd, this.#clock, signal, MOVE_TIMEOUT_MS);
    for (;;) {
      await sleep(this.#clock, PROBE_MS, signal);
      await requests.call("Range", { key: this.#key, count_only: true });
    }
  }
}
