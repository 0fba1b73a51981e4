import { RaftError } from "../../../base/errors/errors.ts";
import { backoff } from "../../../base/time/backoff.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import { ERRORS, EtcdError } from "../../etcd/errors.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../../etcd/proto/messages.ts";

/** What a host needs from etcd. Implemented by a real cluster, and by a model in tests. */
export interface Etcd {
  /**
   * @param timeoutMs how long the member may take. Default {@link REQUEST_TIMEOUT_MS}.
   * @param isBulk whether to receive the response with a large flow-control window.
   * @throws EtcdError. See {@link isRefusal}.
   */
  call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
    timeoutMs?: number,
    isBulk?: boolean,
  ): Promise<Message<ResponseOf<Name>>>;
  /** Defragments the members one at a time. @throws the EtcdError of the last one that failed. */
  defragment(): Promise<void>;
  /** @returns a function that cancels the watch, after which no callback runs. */
  watch(request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void;
  /** Reports a failure. Subsequent requests go to a member that answers, preferably another one. */
  nextMember(): void;
}

export interface Watcher {
  readonly onResponse: (response: Message<"WatchResponse">) => void;
  /** The watch was interrupted or refused. */
  readonly onEnd: (error: EtcdError) => void;
}

/** The request timeout, in milliseconds. After it, the outcome of the request is indeterminate. */
export const REQUEST_TIMEOUT_MS = 5_000;
/**
 * The timeout for the first attempt of a small, idempotent request. It doubles up to {@link REQUEST_TIMEOUT_MS}. etcd
 * silently drops requests while its leader changes, which takes about this long.
 */
export const FIRST_TIMEOUT_MS = 1_000;

/** The timeout of such an attempt, counted from 0. */
export function timeoutOf(attempt: number): number {
  return backoff([FIRST_TIMEOUT_MS, REQUEST_TIMEOUT_MS], attempt);
}

/**
 * The errors with which etcd rejects a request permanently. They are matched by message, because status codes are
 * ambiguous: gRPC and proxies use the same codes for requests that may still be applied, and etcd uses them for
 * retryable errors such as "too many requests".
 *
 * All except `noSpace` are returned before any change. etcd applies the request that crosses its quota, and then
 * returns `noSpace` (quotaApplierV3).
 */
const REFUSALS = [
  "emptyKey",
  "tooManyOps",
  "duplicateKey",
  "requestTooLarge",
  "compacted",
  "futureRevision",
  "leaseNotFound",
  "userEmpty",
  "authFailed",
  "permissionDenied",
  "noSpace",
] as const satisfies (keyof typeof ERRORS)[];

/** Whether `error` is the given etcd error. */
export function is(error: unknown, kind: keyof typeof ERRORS): boolean {
  return error instanceof EtcdError && error.message === ERRORS[kind][1];
}

/** Whether etcd is finished with the request. After any other error it may still apply it. */
export function isRefusal(error: unknown): error is EtcdError {
  if (!(error instanceof EtcdError)) return false;
  // The server's gRPC layer returns this before etcd sees the request.
  const isTooLong = error.message.startsWith("grpc: received message larger than max");
  // etcd 3.4 has no status code for a user without a password.
  const hasNoPassword = error.message.startsWith("auth: authentication failed");
  return isTooLong || hasNoPassword || REFUSALS.some((kind) => is(error, kind));
}

/** Whether etcd has refused the user, which an operator can correct. */
export function isDenied(error: unknown): boolean {
  return is(error, "permissionDenied") || is(error, "authFailed") || is(error, "userEmpty");
}

/** The error that the app receives when etcd refuses a request. */
export function refusalOf(error: EtcdError): RaftError {
  const code = error.message === ERRORS.noSpace[1] ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED";
  return new RaftError(code, `etcd has refused the request: ${error.message}`, { cause: error });
}

/** The backoff between the attempts of a request. */
export const RETRY_MS = [20, 1_000] as const;

/** The longest timeout for a page over a slow link, in milliseconds. */
const MAX_PAGE_MS = 16 * REQUEST_TIMEOUT_MS;

/** From this timeout of a page on, the link counts as slow. A large window would then delay pings until they fail. */
const SLOW_PAGE_MS = 2 * REQUEST_TIMEOUT_MS;

/** Retries requests until etcd responds. */
export class RetryingClient {
  readonly etcd: Etcd;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  /** How long to keep retrying a request, in milliseconds. */
  retryForMs: number;
  /**
   * Whether to also retry when the user is denied. A host that has been up waits for its permissions to be restored.
   */
  outlastsDenial = false;
  /** Whether large reads use the bulk connection. Only a start does, since a firewall may forget an idle connection. */
  readsInBulk = false;
  /** The timeout for the next large request. */
  #largeMs = REQUEST_TIMEOUT_MS;

  /**
   * @param signal aborts the retries.
   * @param retryForMs how long to keep retrying a request. Default: forever.
   */
  constructor(etcd: Etcd, clock: Clock, signal: AbortSignal, retryForMs = Number.POSITIVE_INFINITY) {
    this.etcd = etcd;
    this.#clock = clock;
    this.#signal = signal;
    this.retryForMs = retryForMs;
  }

  /**
   * Sends a request that is safe to apply twice.
   * @param isLarge whether the request or its response is about a megabyte. The timeout then adapts to the link's
   * speed.
   * @throws EtcdError if it is refused, or that of the last attempt after `retryForMs`; the signal's reason.
   */
  async call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
    isLarge = false,
  ): Promise<Message<ResponseOf<Name>>> {
    const since = this.#clock.now();
    for (let attempt = 0; ; attempt++) {
      this.#signal.throwIfAborted();
      try {
        const began = this.#clock.now();
        const leftMs = Math.max(FIRST_TIMEOUT_MS, since + this.retryForMs - began);
        const timeoutMs = isLarge ? this.#largeMs : Math.min(timeoutOf(attempt), leftMs);
        const isBulk = this.readsInBulk && isLarge && method === "Range" && timeoutMs < SLOW_PAGE_MS;
        const response = await this.etcd.call(method, request, timeoutMs, isBulk);
        if (isLarge) this.#allow(4 * (this.#clock.now() - began));
        return response;
      } catch (error) {
        this.#signal.throwIfAborted();
        if (!(error instanceof EtcdError)) throw error;
        if (isLarge && error.code === "DEADLINE_EXCEEDED") this.#allow(2 * this.#largeMs);
        const isFinal = isRefusal(error) && !(this.outlastsDenial && isDenied(error));
        if (isFinal || this.#clock.now() - since >= this.retryForMs) throw error;
        if (!isRefusal(error)) this.etcd.nextMember();
      }
      await sleep(this.#clock, backoff(RETRY_MS, attempt));
    }
  }

  #allow(ms: number): void {
    this.#largeMs = Math.max(REQUEST_TIMEOUT_MS, Math.min(ms, MAX_PAGE_MS));
  }
}
