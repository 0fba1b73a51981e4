import { type Account, PAGES_BYTES, type Waitable } from "../budget.ts";
import type { Outgoing } from "../call.ts";
import { Congestion } from "../congestion.ts";
import { Parts } from "../parts.ts";
import type { Pause } from "../pause.ts";
import { Waiter } from "../waiter.ts";
import { DATA, END_STREAM } from "./frames.ts";
import type { Scheduler } from "./scheduler.ts";

/** The overhead charged per queued buffer. */
const ENTRY_BYTES = 192;
const EMPTY = Buffer.alloc(0);

/** A node of the queue: bytes to send, and for a long message the source of further ones. */
interface Entry {
  data: Uint8Array;
  parts: Parts | undefined;
  /** What is charged for `data`. It is released in one piece, since the last byte retains the whole buffer. */
  cost: number;
  /** What `data` contributes to the congestion. */
  queued: number;
  next: Entry | undefined;
}

/** The stream that an outbox belongs to. */
interface Owner {
  readonly id: number;
  /** The last frame of the response was written. */
  onSent(): void;
  /** The response cannot be completed. */
  abort(): void;
}

/** The response of a stream: headers, data and trailers, in order and as fast as flow control allows. */
export class Outbox {
  readonly congestion: Congestion;
  /** The send window minus the client's initial window, so that a change of that setting touches no stream. */
  credit = 0;
  /** While it is on, nothing is sent. */
  pause: Pause | undefined;
  /** Whether nothing more can be queued. */
  hasEnded = false;
  readonly #owner: Owner;
  readonly #scheduler: Scheduler;
  readonly #account: Account;
  #headers: Buffer | undefined;
  #first: Entry | undefined;
  #last: Entry | undefined;
  #trailers: Buffer | undefined;
  /** What the long message in progress has reserved for its pages. */
  #reserved = 0;
  #isPulling = false;
  #waiter: Waiter | undefined;

  constructor(owner: Owner, scheduler: Scheduler, account: Account) {
    this.#owner = owner;
    this.#scheduler = scheduler;
    this.#account = account;
    this.congestion = new Congestion(account.output);
  }

  get hasData(): boolean {
    return this.#first !== undefined;
  }

  respond(headers: Buffer): void {
    if (this.hasEnded) return;
    this.#headers = headers;
    this.flush();
  }

  write(message: Outgoing): void {
    if (!(message instanceof Uint8Array)) {
      const parts = new Parts(message);
      if (this.hasEnded) parts.close();
      else this.#enqueue(EMPTY, parts);
    } else if (!this.hasEnded && message.length > 0) {
      const isNext = this.#first === undefined && this.#headers === undefined && !this.pause?.isOn;
      if (isNext && message.length <= this.#capacity) this.#send(message);
      else this.#enqueue(message, undefined);
    }
  }

  /** Ends the response after what is queued. */
  end(trailers: Buffer = EMPTY): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.#trailers = trailers;
    this.flush();
  }

  /** Sends what needs no window, and at most one frame of data. The scheduler calls it again if more can follow. */
  flush(): void {
    if (this.pause?.isOn) {
      this.#waitAt(this.pause);
      return;
    }
    const { writer } = this.#scheduler;
    if (this.#headers !== undefined) writer.headers(this.#owner.id, this.#headers, false);
    this.#headers = undefined;
    if (this.#first !== undefined) this.#advance(this.#first);
    const trailers = this.#trailers;
    if (this.#first !== undefined || trailers === undefined) return;
    if (trailers.length > 0) writer.headers(this.#owner.id, trailers, true);
    else writer.frame(DATA, END_STREAM, this.#owner.id, EMPTY);
    this.#owner.onSent();
  }

  /** Drops what is queued. */
  close(): void {
    this.hasEnded = true;
    for (let entry = this.#first; entry !== undefined; entry = entry.next) {
      this.#account.output.add(-entry.cost);
      entry.parts?.close();
    }
    this.#headers = this.#first = this.#last = this.#trailers = this.pause = undefined;
    this.#reserve(0);
    this.#waiter?.cancel();
    this.#scheduler.remove(this);
    this.congestion.close();
  }

  get #window(): number {
    return this.#scheduler.initialWindow + this.credit;
  }

  get #capacity(): number {
    return Math.min(this.#window, this.#scheduler.capacity);
  }

  #enqueue(data: Uint8Array, parts: Parts | undefined): void {
    const cost = data.length + ENTRY_BYTES;
    const entry = { data, parts, cost, queued: cost, next: undefined };
    this.#account.output.add(entry.cost);
    this.congestion.add(entry.cost + (parts?.remaining ?? 0));
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    if (this.#first === entry) this.#resume();
  }

  #advance(entry: Entry): void {
    const bytes = Math.min(entry.data.length, this.#capacity);
    if (bytes > 0) {
      this.#send(entry.data.subarray(0, bytes));
      entry.data = bytes === entry.data.length ? EMPTY : entry.data.subarray(bytes);
    }
    if (entry.data.length === 0) {
      this.#release(entry);
      if (entry.parts !== undefined) {
        this.#pull(entry, entry.parts);
        return;
      }
      this.#first = entry.next;
      if (this.#first === undefined) this.#last = undefined;
    }
    // An entry without data needs no window.
    if (this.#first?.data.length === 0) this.#advance(this.#first);
    else if (this.#first !== undefined && this.#window > 0) this.#scheduler.add(this);
  }

  #send(data: Uint8Array): void {
    this.credit -= data.length;
    this.#scheduler.window -= data.length;
    this.#scheduler.writer.data(this.#owner.id, data);
    this.#account.noteProgress();
  }

  #release(entry: Entry): void {
    this.#account.output.add(-entry.cost);
    this.congestion.add(-entry.queued);
    entry.cost = entry.queued = 0;
  }

  /** Fetches the next part if it could be sent right now. Finding the end of the parts needs neither window nor memory. */
  #pull(entry: Entry, parts: Parts): void {
    const { pages, pulls } = this.#account;
    if (this.#isPulling) return;
    if (parts.remaining === 0) this.#fetch(entry, parts);
    else if (this.#window <= 0) return;
    else if (this.#scheduler.capacity <= 0) this.#scheduler.add(this);
    else if (this.#reserved === 0 && !pages.hasCapacity) this.#waitAt(pages);
    else if (!pulls.hasCapacity) this.#waitAt(pulls);
    else {
      if (this.#reserved === 0) this.#reserve(Math.min(parts.remaining, PAGES_BYTES));
      this.#fetch(entry, parts);
    }
  }

  #reserve(bytes: number): void {
    this.#account.pages.add(bytes - this.#reserved);
    this.#reserved = bytes;
  }

  async #fetch(entry: Entry, parts: Parts): Promise<void> {
    this.#isPulling = true;
    this.#account.pulls.add(1);
    try {
      const part = await parts.next();
      if (this.#first !== entry) return;
      if (part !== undefined) {
        entry.data = part;
        entry.queued = part.length;
      } else {
        entry.parts = undefined;
        this.#reserve(0);
      }
    } catch {
      this.#owner.abort();
    } finally {
      this.#account.pulls.add(-1);
    }
    // Streams that wait for a pull go first.
    await undefined;
    this.#isPulling = false;
    this.#resume();
  }

  #waitAt(gate: Waitable): void {
    this.#waiter ??= new Waiter(() => this.#resume());
    this.#waiter.waitAt(gate);
  }

  #resume(): void {
    this.flush();
    this.#scheduler.run();
  }
}
