import { clearTimeout, performance, setTimeout } from "../../../../timers.ts";
import type { Account } from "../budget.ts";
import { RST_STREAM } from "./frames.ts";
import type { Scheduler } from "./scheduler.ts";
import type { Http2Stream, StreamHost } from "./stream.ts";

/** The fewest streams that are added to a map before it is replaced by a copy. */
const MIN_STREAMS_PER_MAP = 64;
/** How many of the streams that the server has reset are remembered. */
const MAX_RESETS = 128;
/** The minimum interval between deadline checks, in milliseconds, since each check visits all streams. */
const DEADLINE_STEP_MS = 10;

/** The streams of a connection and their states (RFC 9113, section 5.1). One timer serves all their deadlines. */
export class StreamTable implements StreamHost {
  readonly account: Account;
  readonly scheduler: Scheduler;
  open = new Map<number, Http2Stream>();
  /** The highest identifier that the client has used. */
  lastId = 0;
  /** The client has used every identifier from this one to {@link lastId}. */
  #consecutiveFrom = 1;
  /** How many streams were added since the map was created. */
  #added = 0;
  readonly #resets: number[] = [];
  #timer: NodeJS.Timeout | undefined;
  #wakesAt = Number.POSITIVE_INFINITY;

  constructor(account: Account, scheduler: Scheduler) {
    this.account = account;
    this.scheduler = scheduler;
  }

  /** Records the identifier of a new stream, which closes all idle streams below it. */
  use(id: number): void {
    if (id > this.lastId + 2) this.#consecutiveFrom = id;
    this.lastId = id;
  }

  /** Whether a closed stream is known to have been open, and not merely skipped. */
  wasUsed(id: number): boolean {
    return id >= this.#consecutiveFrom;
  }

  /** Streams with even identifiers are the server's, which opens none. */
  isIdle(id: number): boolean {
    return id > this.lastId || id % 2 === 0;
  }

  /** Whether the server reset the stream recently, so that the client's frames may still be in flight. */
  wasReset(id: number): boolean {
    return this.#resets.includes(id);
  }

  add(stream: Http2Stream): void {
    // The old tables of a Map keep ended streams alive (see numbered.ts). A copy has none.
    if (++this.#added > MIN_STREAMS_PER_MAP + 4 * this.open.size) {
      this.open = new Map(this.open);
      this.#added = 0;
    }
    this.open.set(stream.id, stream);
  }

  forget(id: number): void {
    this.open.delete(id);
  }

  sendReset(id: number, code: number): void {
    this.scheduler.writer.numbers(RST_STREAM, id, code);
    if (this.#resets.push(id) > MAX_RESETS) this.#resets.shift();
  }

  wakeAt(deadline: number): void {
    if (deadline >= this.#wakesAt - DEADLINE_STEP_MS) return;
    const now = performance.now();
    const delay = Math.max(deadline - now, DEADLINE_STEP_MS);
    this.#wakesAt = now + delay;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#expire(), delay).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    for (const stream of this.open.values()) stream.close();
  }

  #expire(): void {
    const now = performance.now();
    let next = Number.POSITIVE_INFINITY;
    this.#wakesAt = next;
    for (const stream of this.open.values()) {
      if (stream.deadline <= now) stream.expire();
      else next = Math.min(next, stream.deadline);
    }
    this.wakeAt(next);
  }
}
