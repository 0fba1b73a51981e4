import { type Account, TIMEOUT_TICKS } from "./budget.ts";

/** What a client may send on a call without a reservation, in bytes. It is the initial window of HTTP/2. */
export const INBOX_BYTES = 65_535;
/** A request up to this size needs no reservation. The other half of the inbox lets window updates be batched. */
export const SMALL_REQUEST_BYTES = 32 << 10;

const EMPTY = Buffer.alloc(0);

/** The received bytes of a call that are not dispatched yet. They are copied, since a slice would retain a whole read of the socket. */
export class Inbox {
  /** Whether the client has sent everything. */
  hasEnded = false;
  /** Whether anything was consumed. Until then the client can safely retry the call. */
  wasRead = false;
  /** Whether the reader waits for the rest of a request. Only then can the client time out. */
  isStarved = false;
  readonly #account: Account;
  readonly #onCapacity: () => void;
  #buffer = EMPTY;
  #from = 0;
  #to = 0;
  #held = 0;
  #reserved = 0;
  #silentTicks = 0;

  /** @param onCapacity is called when {@link capacity} has grown. */
  constructor(account: Account, onCapacity: () => void) {
    this.#account = account;
    this.#onCapacity = onCapacity;
  }

  get size(): number {
    return this.#to - this.#from;
  }

  /** How many more bytes the client may be allowed to send. */
  get capacity(): number {
    return INBOX_BYTES + this.#reserved - this.size;
  }

  get hasReservation(): boolean {
    return this.#reserved > 0;
  }

  push(chunk: Buffer): void {
    if (this.#to + chunk.length > this.#buffer.length) {
      const { size } = this;
      const grown = Buffer.allocUnsafe(Math.max(2 * size + chunk.length, this.#reserved));
      if (size > 0) this.#buffer.copy(grown, 0, this.#from, this.#to);
      this.#buffer = grown;
      this.#from = 0;
      this.#to = size;
    }
    this.#buffer.set(chunk, this.#to);
    this.#to += chunk.length;
    this.#silentTicks = 0;
    if (this.#reserved > 0) this.#account.uploads.stalledTicks = 0;
    this.#charge();
  }

  /** The unsigned big-endian number of `bytes` bytes at an offset. */
  peek(offset: number, bytes: number): number {
    return this.#buffer.readUIntBE(this.#from + offset, bytes);
  }

  /** Reserves capacity for a request of this size. @returns false if the reader has to wait for `account.uploads`. */
  reserve(bytes: number): boolean {
    if (bytes <= SMALL_REQUEST_BYTES || this.#reserved > 0) return true;
    if (!this.#account.uploads.hasCapacity) return false;
    this.#reserved = bytes;
    this.#account.uploads.add(bytes);
    this.#onCapacity();
    return true;
  }

  /** Removes `bytes` bytes, and ends the reservation. @returns them without the first `skipped`. */
  take(bytes: number, skipped = 0): Buffer {
    const taken = this.#buffer.subarray(this.#from + skipped, this.#from + bytes);
    this.wasRead = true;
    this.#account.held.stalledTicks = 0;
    this.#remove(bytes);
    this.#onCapacity();
    return taken;
  }

  clear(): void {
    this.#remove(this.size);
  }

  /** Counts a tick. @returns whether the client has left a request unfinished for `requestTimeoutMs`. */
  tick(): boolean {
    this.#silentTicks = this.isStarved ? this.#silentTicks + 1 : 0;
    return this.#silentTicks > TIMEOUT_TICKS;
  }

  #remove(bytes: number): void {
    this.#from += bytes;
    this.isStarved = false;
    // A short remainder must not retain the buffer of a large request.
    if (this.size === 0 || this.#reserved > 0) {
      this.#buffer = this.size === 0 ? EMPTY : Buffer.from(this.#buffer.subarray(this.#from, this.#to));
      this.#from = 0;
      this.#to = this.#buffer.length;
    }
    if (this.#reserved > 0) this.#account.uploads.add(-this.#reserved);
    this.#reserved = 0;
    this.#charge();
  }

  #charge(): void {
    const held = Math.max(0, this.size - this.#reserved);
    this.#account.held.add(held - this.#held);
    this.#held = held;
  }
}
