import { AsyncResource } from "node:async_hooks";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { aborted, callError, late } from "../../../cluster/client/call-errors.ts";
import type { WaitOptions } from "../../../cluster/client/call-options.ts";
import { clearTimeout, performance, setTimeout } from "../../../timers.ts";

/** The overhead charged for a request on top of its arguments, in bytes. */
const REQUEST_BYTES = 256;

export type Limits = Pick<WaitOptions, "signal" | "timeoutMs">;

/** A call or a query that has not been sent. */
export interface Request<Options extends Limits> {
  readonly options: Options;
  readonly bytes: number;
  /** Receives the options, with what remains of `timeoutMs`. What it throws is passed to `reject`. */
  send(options: Options): void;
  reject(error: unknown): void;
}

/** The requests that wait while objects are opened again. Without `timeoutMs` they wait for as long as that takes. */
export class HeldRequests {
  /** In the order in which they were made. */
  readonly #releases = new Set<() => void>();
  #bytes = 0;

  /**
   * Holds a request until it is released, is aborted or times out.
   * @throws RaftError `ERR_ABORTED`, `ERR_OVERLOADED`
   */
  add<Options extends Limits>({ options, bytes, send, reject }: Request<Options>, maxBytes: number): void {
    const { signal, timeoutMs } = options;
    if (signal?.aborted) throw aborted(signal);
    if (this.#bytes + bytes > maxBytes) {
      throw callError("ERR_OVERLOADED", `${this.#bytes} bytes of calls are waiting already, of ${maxBytes} allowed`);
    }
    const since = performance.now();
    const remove = () => {
      this.#releases.delete(release);
      this.#bytes -= bytes + REQUEST_BYTES;
      clearTimeout(timer);
      forgetAbort(signal, onAbort);
    };
    const fail = (error: unknown) => {
      remove();
      reject(error);
    };
    // A method runs in the async context in which its call is submitted.
    const release = AsyncResource.bind(() => {
      remove();
      const waitedMs = Math.floor(performance.now() - since);
      try {
        send(timeoutMs === undefined ? options : { ...options, timeoutMs: Math.max(1, timeoutMs - waitedMs) });
      } catch (error) {
        reject(error);
      }
    });
    const onAbort = () => fail(aborted(signal as AbortSignal));
    const onTimeout = () =>
      fail(late("ERR_TIMEOUT", "a later replicate() or open() has not finished", timeoutMs as number, undefined));
    whenAborted(signal, onAbort);
    const timer = timeoutMs === undefined ? undefined : setTimeout(onTimeout, timeoutMs);
    this.#releases.add(release);
    this.#bytes += bytes + REQUEST_BYTES;
  }

  /** Sends all requests. */
  release(): void {
    for (const release of [...this.#releases]) release();
  }
}
