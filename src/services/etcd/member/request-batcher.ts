import type { RaftError } from "../../../base/errors/errors.ts";
import type { WaitOptions } from "../../../cluster/client/call-options.ts";
import type { Session } from "../../../cluster/client/session.ts";
import { queueMicrotask } from "../../../timers.ts";

/** The options of a call that may be batched. */
export type BatchOptions = Pick<WaitOptions, "signal" | "timeoutMs">;

/** The most calls in a batch. A peer handles no message while it applies one. */
const MAX_CALLS = 64;

/** The default options. */
const NONE: BatchOptions = {};

/** A call, and its caller. */
export interface BatchedCall {
  /** Its command when it is not batched. It must not be changed afterwards. */
  readonly command: readonly unknown[];
  /** Receives what the state machine returns for the call. */
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: RaftError) => void;
}

/**
 * Proposes etcd's requests in a session, in order. Consecutive calls become one command, which raises put throughput by
 * a quarter. That command is an array of their commands, and the state machine returns an array of their results.
 */
export class RequestBatcher {
  readonly session: Session;
  /** The calls of the next command. All have the same options. */
  #calls: BatchedCall[] = [];
  #options = NONE;

  constructor(session: Session) {
    this.session = session;
  }

  /** Proposes a call, at the latest in the next microtask. */
  add(call: BatchedCall, options: BatchOptions = NONE): void {
    if (options !== this.#options) this.flush();
    if (this.#calls.length === 0) queueMicrotask(() => this.flush());
    this.#options = options;
    this.#calls.push(call);
    if (this.#calls.length === MAX_CALLS) this.flush();
  }

  /** Proposes the calls that were added and not proposed yet. */
  flush(): void {
    const calls = this.#calls;
    if (calls.length === 0) return;
    this.#calls = [];
    if (calls.length === 1 || !this.#propose(calls)) for (const call of calls) this.#proposeAlone(call);
  }

  /** @returns false if the batch cannot be encoded. The calls are then proposed singly, so that only the invalid one fails. */
  #propose(calls: readonly BatchedCall[]): boolean {
    const resolve = (results: unknown) => {
      for (const [at, result] of (results as readonly unknown[]).entries()) calls[at]?.resolve(result);
    };
    const reject = (error: RaftError) => {
      for (const call of calls) call.reject(error);
    };
    try {
      const command = calls.map((call) => call.command);
      this.#send(command, calls.length, resolve, reject);
      return true;
    } catch {
      return false;
    }
  }

  #proposeAlone({ command, resolve, reject }: BatchedCall): void {
    try {
      this.#send(command, 1, resolve, reject);
    } catch (error) {
      reject(error as RaftError);
    }
  }

  #send(
    command: readonly unknown[],
    calls: number,
    resolve: BatchedCall["resolve"],
    reject: BatchedCall["reject"],
  ): void {
    this.session.submit(command, this.#options, ({ result }) => resolve(result), reject, calls);
  }
}
