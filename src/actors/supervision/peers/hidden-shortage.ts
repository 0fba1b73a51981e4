import { RaftError } from "../../../base/errors/errors.ts";
import { descriptorShortage, isShortage } from "../../../storage/files/shortage.ts";

/** The codes with which a thread fails if it cannot load the state machine, flotilla's own code, or LMDB. */
const LOADING: ReadonlySet<string> = new Set([
  "ERR_MACHINE_MODULE",
  "ERR_STOPPED",
  "ERR_STORAGE_FAILED",
] satisfies RaftError["code"][]);

/**
 * Detects the resource exhaustion behind a peer's failed start. Node.js takes a `package.json` that it cannot open for
 * a missing one, so without free file descriptors a module seems to be missing or malformed.
 */
export class HiddenShortage {
  /** The resource exhaustion error that ended the peer's previous thread. */
  #last: Error | undefined;

  /**
   * Call this at each exit of the peer's thread.
   * @param isLoading whether the thread had not yet opened its store and loaded its state machine.
   * @returns the error, with resource exhaustion as its cause if that may have occurred.
   */
  explain(error: RaftError | undefined, isLoading: boolean): RaftError | undefined {
    const last = this.#last;
    this.#last = isShortage(error) ? error : undefined;
    if (error === undefined || this.#last !== undefined || !isLoading || !LOADING.has(error.code)) return error;
    this.#last = descriptorShortage();
    // Resource exhaustion may have ended just after it made this start fail, so only the next failure counts.
    const cause = this.#last ?? last;
    if (cause === undefined) return error;
    return new RaftError(error.code, `${error.message}; perhaps because of this: ${cause.message}`, { cause });
  }
}
