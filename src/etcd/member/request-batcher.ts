import type { WaitOptions } from "../../actors/client/call-options.ts";
import type { Session } from "../../actors/client/session.ts";
import type { RaftError } from "../../base/errors.ts";
import { queueMicrotask } from "../../timers.ts";

/** The options of a call that may travel with others. */
export type BatchOptions = Pick<WaitOptions, "signal" | "timeoutMs">;

/** The most calls that travel together. A peer handles no message while it carries them out. */
const MAX_CALLS = 64;

/** Those that a call has by default. */
const NONE: BatchOptions = {};

/** A call, and who waits for it. */
export interface Call {
  /** The command that it is when it travels alone. Nobody else may change it. */
  readonly command: readonly unknown[];
  /** Is given what the state machine returns for the call. */
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: RaftError) => void;
}

/**
 * Proposes calls in a session, in their order. Calls that are made one right after the other travel as one command, since a command costs
 * more than a call. It is an array of theirs, for which the state machine must return an array of their results.
 */
export class RequestBatcher {
  readonly session: Session;
  /** The calls of the next command. All have the same options. */
  #calls: Call[] = [];
  #options = NONE;

  constructor(session: Session) {
    this.session = session;
  }

  /** Proposes a call, at the latest when what runs now has come to its end. */
  add(call: Call, options: BatchOptions = NONE): void {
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

  /** @returns false if the calls cannot go together. Then the one that is at fault is to be refused alone. */
  #propose(calls: readonly Call[]): boolean {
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

  #proposeAlone({ command, resolve, reject }: Call): void {
    try {
      this.#send(command, 1, resolve, reject);
    } catch (error) {
      reject(error as RaftError);
    }
  }

  #send(command: readonly unknown[], calls: number, resolve: Call["resolve"], reject: Call["reject"]): void {
    this.session.submit(command, this.#options, ({ result }) => resolve(result), reject, calls);
  }
}
