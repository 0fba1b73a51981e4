import type { Code as StatusCode } from "../etcd/errors.ts";
import { EtcdError } from "../etcd/errors.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../etcd/proto/messages.ts";
import { RaftError } from "../raft/errors.ts";
import type { Clock } from "./clock.ts";

/** What a host needs of etcd. Behind it are the members of a cluster, or a model of one. */
export interface Etcd {
  /** @throws EtcdError. See {@link isRefusal}. */
  call<Name extends MethodName>(method: Name, request: Fields<RequestOf<Name>>): Promise<Message<ResponseOf<Name>>>;
  /** @returns a function that ends the watch, after which nothing is called any more. */
  watch(request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void;
  /** From now on asks another member. */
  moveOn(): void;
}

/** Gets what a watch brings. */
export interface Watcher {
  readonly onResponse: (response: Message<"WatchResponse">) => void;
  /** The watch has broken off. */
  readonly onEnd: (error: EtcdError) => void;
}

const REFUSALS: ReadonlySet<StatusCode> = new Set([
  "INVALID_ARGUMENT",
  "NOT_FOUND",
  "PERMISSION_DENIED",
  "RESOURCE_EXHAUSTED",
  "FAILED_PRECONDITION",
  "OUT_OF_RANGE",
  "UNIMPLEMENTED",
  "UNAUTHENTICATED",
] satisfies StatusCode[]);

/** Whether etcd has answered that it will not carry out the request. After any other error nobody knows if it has. */
export function isRefusal(error: unknown): error is EtcdError {
  return error instanceof EtcdError && REFUSALS.has(error.code);
}

/** What the app is told when etcd has refused a request. */
export function refusalOf(error: EtcdError): RaftError {
  const code = error.code === "RESOURCE_EXHAUSTED" ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED";
  return new RaftError(code, `etcd has refused the request: ${error.message}`, { cause: error });
}

/** The wait before a request is repeated, in milliseconds. It doubles each time. */
const RETRY_MS = [20, 1_000] as const;

/** Repeats requests until etcd answers them. */
export class Insistent {
  readonly etcd: Etcd;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  /** @param signal ends all waiting. */
  constructor(etcd: Etcd, clock: Clock, signal: AbortSignal) {
    this.etcd = etcd;
    this.#clock = clock;
    this.#signal = signal;
  }

  /**
   * Makes a request that may be carried out twice.
   * @throws EtcdError when it is refused; the reason of the signal.
   */
  async call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
  ): Promise<Message<ResponseOf<Name>>> {
    for (let waitMs: number = RETRY_MS[0]; ; waitMs = Math.min(2 * waitMs, RETRY_MS[1])) {
      try {
        return await this.etcd.call(method, request);
      } catch (error) {
        this.#signal.throwIfAborted();
        if (isRefusal(error) || !(error instanceof EtcdError)) throw error;
        this.etcd.moveOn();
      }
      await this.#clock.delay(waitMs);
      this.#signal.throwIfAborted();
    }
  }
}
