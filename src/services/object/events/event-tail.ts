import Denque from "denque";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { MAX_EVENTS, MAX_LENGTH } from "../store/events/event-log.ts";
import type { Gap } from "../store/events/positions.ts";
import type { EventPage } from "../store/protocol.ts";
import { type EventIdentity, identityAt } from "./identity.ts";
import { compacted, type EventSource, readPages } from "./read-events.ts";

/** An event of the object that a subscriber has asked for. */
export interface Found extends EventIdentity {
  readonly number: number;
  readonly object: string;
  readonly text: string;
  /** The page in which it was read. */
  readonly page: EventPage;
}

interface Waiter {
  readonly after: number;
  readonly settle: (found: Found | undefined, error?: unknown) => void;
}

/**
 * The latest events, in this process's memory. One reader follows the store, however many objects have subscribers,
 * and a subscriber that does not read holds nothing. It follows until the cluster stops.
 */
export class EventTail {
  readonly #events = new Denque<Found>();
  /** By object, the subscribers that have seen all its events. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  /** The number of the last event that was read. */
  #last: number;
  #length = 0;
  #gaps: readonly Gap[];
  #failure: { readonly error: unknown } | undefined;

  /** @param last the number of the store's latest event. @param gaps those in its positions. */
  constructor(session: EventSource, last: number, gaps: readonly Gap[]) {
    this.#gaps = gaps;
    this.#last = Math.max(0, last - MAX_EVENTS);
    this.#follow(session).catch((error: unknown) => {
      this.#failure = { error };
      for (const waiter of this.#allWaiters()) waiter.settle(undefined, error);
    });
  }

  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  /** The number of its oldest event. The store may keep earlier ones for a consumer. */
  get first(): number {
    return this.#last - this.#events.length + 1;
  }

  /**
   * The object's first event after a number, as soon as there is one; undefined once the signal is aborted.
   * @param after at least `first - 1`.
   * @throws RaftError `ERR_COMPACTED`, and as `readPages` does.
   */
  async next(object: string, after: number, signal: AbortSignal | undefined): Promise<Found | undefined> {
    if (signal?.aborted) return undefined;
    for (let number = after + 1; number <= this.#last; number++) {
      const found = this.#events.peekAt(number - this.first) as Found;
      if (found.object === object) return found;
    }
    if (this.#failure !== undefined) throw this.#failure.error;
    return new Promise((resolve, reject) => {
      const waiters = this.#waiters.get(object) ?? new Set();
      const onAbort = () => waiter.settle(undefined);
      const waiter: Waiter = {
        after,
        settle: (found, error) => {
          forgetAbort(signal, onAbort);
          if (waiters.delete(waiter) && waiters.size === 0) this.#waiters.delete(object);
          if (error === undefined) resolve(found);
          else reject(error);
        },
      };
      this.#waiters.set(object, waiters.add(waiter));
      whenAborted(signal, onAbort);
    });
  }

  async #follow(session: EventSource): Promise<void> {
    for await (const { page } of readPages(session, () => this.#last, undefined)) {
      this.#gaps = page.gaps;
      if (page.first > this.#last + 1) this.#skipTo(page.first);
      this.#append(page);
    }
  }

  #skipTo(first: number): void {
    for (const waiter of this.#allWaiters()) {
      if (waiter.after + 1 < first)
        waiter.settle(undefined, compacted(this.#gaps, Math.max(waiter.after, this.#last), first));
    }
    while (this.#events.length > 0) this.#shift();
    this.#last = first - 1;
  }

  #append(page: EventPage): void {
    while (this.#events.length > MAX_EVENTS || this.#length > MAX_LENGTH) this.#shift();
    for (const [at, text] of page.events.entries()) {
      const found = { number: ++this.#last, object: page.objects[at] as string, text, page, ...identityAt(page, at) };
      this.#events.push(found);
      this.#length += text.length;
      for (const waiter of this.#waiters.get(found.object) ?? []) if (waiter.after < found.number) waiter.settle(found);
    }
  }

  #shift(): void {
    this.#length -= this.#events.shift()?.text.length ?? 0;
  }

  #allWaiters(): Waiter[] {
    return [...this.#waiters.values()].flatMap((waiters) => [...waiters]);
  }
}
