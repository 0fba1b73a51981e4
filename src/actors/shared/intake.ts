const HAS_COMMANDS = 1;
const IS_CLOSED = 2;

/**
 * One shared word through which the leaders admit the clients' entries, until a stop closes it.
 *
 * Invariant: every batch is either admitted before {@link close}, which then knows of its commands, or is refused.
 */
export class Intake {
  readonly buffer: SharedArrayBuffer;
  readonly #word: Int32Array;

  constructor(buffer = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer;
    this.#word = new Int32Array(buffer);
  }

  get isClosed(): boolean {
    return (Atomics.load(this.#word, 0) & IS_CLOSED) !== 0;
  }

  /** Whether a command for the state machine was admitted. */
  get hasCommands(): boolean {
    return (Atomics.load(this.#word, 0) & HAS_COMMANDS) !== 0;
  }

  /**
   * Call it before a leader appends a client's batch.
   * @param hasCommand whether the batch has a command for the state machine. It is asked only until one has.
   * @returns whether the leader may append it.
   */
  admit(hasCommand: () => boolean): boolean {
    let state = Atomics.load(this.#word, 0);
    if (state === 0 && hasCommand()) state = Atomics.compareExchange(this.#word, 0, 0, HAS_COMMANDS);
    return (state & IS_CLOSED) === 0;
  }

  /** @returns whether a command for the state machine was ever admitted. */
  close(): boolean {
    return (Atomics.or(this.#word, 0, IS_CLOSED) & HAS_COMMANDS) !== 0;
  }
}
