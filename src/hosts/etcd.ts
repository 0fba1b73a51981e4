import { RaftError } from "../base/errors.ts";
import { ERRORS, EtcdError } from "../etcd/errors.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../etcd/proto/messages.ts";
import type { Clock } from "./clock.ts";

/** What a host needs of etcd. Behind it are the members of a cluster, or a model of one. */
export interface Etcd {
  /**
   * @param timeoutMs how long the member may take. Default {@link ANSWER_MS}.
   * @throws EtcdError. See {@link isRefusal}.
   */
  call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
    timeoutMs?: number,
  ): Promise<Message<ResponseOf<Name>>>;
  /** Has each member shrink its file, one after the other. @throws the EtcdError of the last one that failed. */
  defragment(): Promise<void>;
  /** @returns a function that ends the watch, after which nothing is called any more. */
  watch(request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void;
  /** From now on asks another member. */
  moveOn(): void;
}

/** Gets what a watch brings. */
export interface Watcher {
  readonly onResponse: (response: Message<"WatchResponse">) => void;
  /** The watch has broken off, or was refused. */
  readonly onEnd: (error: EtcdError) => void;
}

/** How long a member may take to answer, in milliseconds. Then nobody knows whether it has applied the request. */
export const ANSWER_MS = 5_000;

/**
 * The errors with which etcd ends a request for good. They are recognized by their texts: gRPC and proxies use the same status codes for
 * requests that may still be applied, and etcd does for those that are worth repeating, such as "too many requests".
 *
 * All but `noSpace` come before any change. etcd applies the request that crosses its quota, and then answers `noSpace` (quotaApplierV3).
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

/** Whether an error is this one of etcd. */
export function is(error: unknown, kind: keyof typeof ERRORS): boolean {
  return error instanceof EtcdError && error.message === ERRORS[kind][1];
}

/** Whether etcd will do nothing further for the request. After any other error it may still carry it out. */
export function isRefusal(error: unknown): error is EtcdError {
  if (!(error instanceof EtcdError)) return false;
  // The server's gRPC says this before etcd has seen the request.
  const isTooLong = error.message.startsWith("grpc: received message larger than max");
  // etcd 3.4 has no status code for a user without a password.
  const hasNoPassword = error.message.startsWith("auth: authentication failed");
  return isTooLong || hasNoPassword || REFUSALS.some((kind) => is(error, kind));
}

/** What the app is told when etcd has refused a request. */
export function refusalOf(error: EtcdError): RaftError {
  const code = error.message === ERRORS.noSpace[1] ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED";
  return new RaftError(code, `etcd has refused the request: ${error.message}`, { cause: error });
}

/** The wait before a request is repeated, in milliseconds. It doubles each time. */
export const RETRY_MS = [20, 1_000] as const;
/** The longest time for a page over a slow link, in milliseconds. */
const MAX_PAGE_MS = 16 * ANSWER_MS;

/** Repeats requests until etcd answers them. */
export class Insistent {
  readonly etcd: Etcd;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #patienceMs: number;
  /** The time that the next large request gets. */
  #largeMs = ANSWER_MS;

  /**
   * @param signal ends all waiting.
   * @param patienceMs after so long a request is not repeated any more. Default: never.
   */
  constructor(etcd: Etcd, clock: Clock, signal: AbortSignal, patienceMs = Number.POSITIVE_INFINITY) {
    this.etcd = etcd;
    this.#clock = clock;
    this.#signal = signal;
    this.#patienceMs = patienceMs;
  }

  /**
   * Makes a request that may be carried out twice.
   * @param isLarge whether it or its answer has about a megabyte. Its timeout then follows the speed of the link.
   * @throws EtcdError when it is refused, or that of the last attempt when the patience has ended; the reason of the signal.
   */
  async call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
    isLarge = false,
  ): Promise<Message<ResponseOf<Name>>> {
    const until = this.#clock.now() + this.#patienceMs;
    for (let waitMs: number = RETRY_MS[0]; ; waitMs = Math.min(2 * waitMs, RETRY_MS[1])) {
      this.#signal.throwIfAborted();
      try {
        const began = this.#clock.now();
        const response = await this.etcd.call(method, request, isLarge ? this.#largeMs : ANSWER_MS);
        if (isLarge) this.#allow(4 * (this.#clock.now() - began));
        return response;
      } catch (error) {
        this.#signal.throwIfAborted();
        if (!(error instanceof EtcdError)) throw error;
        if (isLarge && error.code === "DEADLINE_EXCEEDED") this.#allow(2 * this.#largeMs);
        if (this.#clock.now() >= until || isRefusal(error)) throw error;
        this.etcd.moveOn();
      }
      await this.#clock.delay(waitMs);
    }
  }

  #allow(ms: number): void {
    this.#largeMs = Math.max(ANSWER_MS, Math.min(ms, MAX_PAGE_MS));
  }
}
