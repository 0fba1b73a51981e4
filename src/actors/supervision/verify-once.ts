/**
 * Verifies a store before the first start of its peer's thread. Later starts do not need that, since LMDB tolerates the
 * death of a thread. A verification that failed is repeated.
 */
export class VerifyOnce {
  readonly #verify: ((signal: AbortSignal) => Promise<void>) | undefined;
  #isDone: boolean;
  #inFlight: { readonly settled: Promise<void>; readonly abort: AbortController } | undefined;

  /** @param verify resolves when the store may be opened. Undefined if there is nothing to verify. */
  constructor(verify: ((signal: AbortSignal) => Promise<void>) | undefined) {
    this.#verify = verify;
    this.#isDone = verify === undefined;
  }

  /** Whether the store may be opened without a verification. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** Requires another verification. */
  forget(): void {
    this.#isDone = this.#verify === undefined;
  }

  /** Resolves once the store is safe to open, and rejects if it is not. Concurrent calls share one verification. */
  verify(): Promise<void> {
    if (this.#isDone || this.#verify === undefined) return Promise.resolve();
    if (this.#inFlight === undefined) {
      const abort = new AbortController();
      const settled = this.#run(this.#verify, abort.signal);
      this.#inFlight = { settled, abort };
    }
    return this.#inFlight.settled;
  }

  /** Aborts the verification in progress, if any, and resolves once it has finished. */
  async abort(): Promise<void> {
    this.#inFlight?.abort.abort();
    await this.#inFlight?.settled.catch(() => {});
  }

  async #run(verify: (signal: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
    try {
      await verify(signal);
      this.#isDone = true;
    } finally {
      this.#inFlight = undefined;
    }
  }
}
