import Denque from "denque";

/** Small chunks are joined into blocks of this size, since each array costs about 200 bytes of memory. */
const BLOCK_BYTES = 64 << 10;

/**
 * The chunks of a generator that may read the live state. They are read ahead into memory, and the state must not change
 * until `isRead`. Iterating yields what was read ahead, and reads on by itself if that is used up.
 */
export class LiveView implements Iterable<Uint8Array> {
  /** Undefined once it has ended, failed or been closed. */
  #source: Iterator<Uint8Array> | undefined;
  #failure: { readonly error: unknown } | undefined;
  readonly #ready = new Denque<Uint8Array>();
  /** The rest of the current block. Its first `#filled` bytes follow those in `#ready`. */
  #block = new Uint8Array();
  #filled = 0;

  /** @param chunks must not change after they were read. */
  constructor(chunks: Iterable<Uint8Array>) {
    this.#source = chunks[Symbol.iterator]();
  }

  get isRead(): boolean {
    return this.#source === undefined;
  }

  /** Reads one chunk. If the generator throws, so does the iteration. */
  readAhead(): void {
    try {
      const next = this.#source?.next();
      if (next === undefined || next.done) this.#source = undefined;
      else this.#keep(next.value);
    } catch (error) {
      this.#source = undefined;
      this.#failure = { error };
    }
  }

  /** Ends the generator, whose chunks are no longer needed. */
  close(): void {
    const source = this.#source;
    if (source === undefined) return;
    this.#source = undefined;
    this.#failure = { error: new Error("the snapshot was abandoned") };
    try {
      source.return?.();
    } catch {
      // Nobody waits for this snapshot any more.
    }
  }

  *[Symbol.iterator](): Generator<Uint8Array> {
    try {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure.error;
        if (this.#ready.length === 0) this.#takeFilled();
        const chunk = this.#ready.shift();
        if (chunk !== undefined) yield chunk;
        else if (this.isRead) return;
        else if (this.#readsEmptyChunk()) yield new Uint8Array();
      }
    } finally {
      this.close();
    }
  }

  /** Reads ahead. An empty chunk is passed on, so that the reader can look at its clock. */
  #readsEmptyChunk(): boolean {
    this.readAhead();
    return !this.isRead && this.#filled === 0 && this.#ready.length === 0;
  }

  #keep(chunk: Uint8Array): void {
    if (this.#filled + chunk.byteLength > this.#block.byteLength) {
      this.#takeFilled();
      if (chunk.byteLength > BLOCK_BYTES / 4) {
        this.#ready.push(chunk);
        return;
      }
      this.#block = new Uint8Array(BLOCK_BYTES);
    }
    this.#block.set(chunk, this.#filled);
    this.#filled += chunk.byteLength;
  }

  #takeFilled(): void {
    if (this.#filled === 0) return;
    this.#ready.push(this.#block.subarray(0, this.#filled));
    this.#block = this.#block.subarray(this.#filled);
    this.#filled = 0;
  }
}
