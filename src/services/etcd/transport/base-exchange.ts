import { EtcdError, refusal } from "../errors.ts";
import { type Account, PAGES_BYTES, type Waitable } from "./budget.ts";
import type { Congestion } from "./congestion.ts";
import { requestTimedOut } from "./grpc-timeout.ts";
import { type Inbox, SMALL_REQUEST_BYTES } from "./inbox.ts";
import { Waiter } from "./waiter.ts";

/** The memory charged for the gateway's work on a request, on top of the body, in bytes. */
const WORK_BYTES = 4 << 10;

/** The part of an exchange that both versions of HTTP share: the body of the request, backpressure and closing. */
export class BaseExchange {
  isClosed = false;
  readonly #account: Account;
  readonly #inbox: Inbox;
  readonly #congestion: Congestion;
  readonly #maxBytes: number;
  readonly #contentLength: number | undefined;
  readonly #waiter = new Waiter(() => this.onInput());
  readonly #onceClosed: (() => void)[] = [];
  #wake: (() => void) | undefined;
  #onPages = () => {};
  #hasTimedOut = false;
  /**
   * The size of the last chunk given to the reader. It stays charged until the reader pulls again, or both the work and
   * the exchange are over.
   */
  #served = 0;
  #isWorking = false;

  /** @param maxBytes the longest body that {@link read} accepts. */
  constructor(account: Account, inbox: Inbox, congestion: Congestion, maxBytes: number, contentLength?: string) {
    this.#account = account;
    this.#inbox = inbox;
    this.#congestion = congestion;
    this.#maxBytes = maxBytes;
    this.#contentLength = contentLength === undefined ? undefined : Number(contentLength);
  }

  get isCongested(): boolean {
    return this.#congestion.isOn;
  }

  drained(): Promise<void> {
    return this.#congestion.drained();
  }

  async read(): Promise<string> {
    const inbox = this.#inbox;
    for (;;) {
      this.#check();
      if (Math.max(inbox.size, this.#contentLength ?? 0) > this.#maxBytes) throw refusal("requestTooLarge");
      if (inbox.hasEnded) {
        const { obstacle } = this.#account;
        if (obstacle === undefined) return this.#take().toString();
        await this.#change(obstacle);
      } else {
        inbox.isStarved = inbox.size < SMALL_REQUEST_BYTES || inbox.reserve(this.#contentLength ?? this.#maxBytes);
        await this.#change(inbox.isStarved ? undefined : this.#account.uploads);
        inbox.isStarved = false;
      }
    }
  }

  async *chunks(): AsyncIterable<Buffer> {
    const inbox = this.#inbox;
    for (;;) {
      this.#serve(0);
      this.#check();
      if (inbox.size === 0 && inbox.hasEnded) return;
      const obstacle = this.#account.obstacle ?? (this.isCongested ? this.#congestion : undefined);
      if (inbox.size === 0) await this.#change(undefined);
      else if (obstacle !== undefined) await this.#change(obstacle);
      else yield this.#take();
    }
  }

  async withPages(length: number, write: () => Promise<void>): Promise<void> {
    const { pages } = this.#account;
    while (!pages.hasCapacity && !this.isClosed) {
      await new Promise<void>((resolve) => {
        this.#onPages = resolve;
        pages.wait(resolve);
      });
    }
    if (this.isClosed) return;
    const bytes = Math.min(length, PAGES_BYTES);
    pages.add(bytes);
    try {
      await write();
    } finally {
      pages.add(-bytes);
    }
  }

  whenClosed(listener: () => void): void {
    if (this.isClosed) listener();
    else this.#onceClosed.push(listener);
  }

  /** Charges the gateway's work until it settles, so that a client cannot start more by abandoning requests. */
  async charge(work: Promise<void>): Promise<void> {
    this.#isWorking = true;
    this.#account.held.add(WORK_BYTES);
    try {
      await work;
    } finally {
      this.#isWorking = false;
      this.#account.held.add(-WORK_BYTES);
      if (this.isClosed) this.#serve(0);
    }
  }

  onInput(): void {
    this.#wake?.();
  }

  onTimeout(): void {
    this.#hasTimedOut = true;
    this.onInput();
  }

  onClose(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    if (!this.#isWorking) this.#serve(0);
    this.#waiter.cancel();
    this.#account.pages.cancel(this.#onPages);
    this.#onPages();
    this.onInput();
    for (const listener of this.#onceClosed.splice(0)) listener();
  }

  #check(): void {
    if (this.isClosed) throw new EtcdError("CANCELLED", "context canceled");
    if (this.#hasTimedOut) throw requestTimedOut();
  }

  #take(): Buffer {
    this.#serve(this.#inbox.size);
    return this.#inbox.take(this.#inbox.size);
  }

  #serve(bytes: number): void {
    this.#account.served.add(bytes - this.#served);
    this.#served = bytes;
  }

  /** Resolves when there is input, the exchange has closed, or the gate may be open. */
  #change(gate: Waitable | undefined): Promise<void> {
    if (gate !== undefined) this.#waiter.waitAt(gate);
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
