import { RaftError, type RaftErrorCode } from "../../../base/errors/errors.ts";
import { headlineOf, messageOf } from "../../../base/errors/thrown.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { backoff } from "../../../base/time/backoff.ts";
import { NODE_CLOCK, sleep } from "../../../base/time/clock.ts";
import type { Session } from "../../../cluster/client/session.ts";
import { clearInterval, clearTimeout, delay, performance, setInterval, setTimeout } from "../../../timers.ts";
import { currentContext } from "../common/async-context.ts";
import { randomId } from "../common/ids.ts";
import { NEW_EVENTS } from "../executor/commit-feed.ts";
import { FAILURE, type Failure, type FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { CHECK_OPTIONS, watchOf } from "../executor/store-watch.ts";
import { CONSUME, type Consume, type Consumer, type EventPage } from "../store/protocol.ts";
import { type EventIdentity, identityAt } from "./identity.ts";
import { type AddressedEvent, eventAt, fetchPage, fetchWithRetry, isErased } from "./read-events.ts";

/** How often a standby process polls the lease, and the delay after a failed request. */
const STANDBY_MS = 200;
/** The backoff before a handler that threw is retried. It doubles with each failure. */
const RETRY_MS = [100, 30_000] as const;
/**
 * A handler is reported when it has run for this many lease periods, and again each time that its duration has doubled.
 */
const HANG_LEASES = 2;

/**
 * Handles an event. If it throws or rejects, it is called again with the same event, after a delay that doubles from
 * 0.1 to 30 seconds. `signal` is aborted when the consumer stops, or another process has taken it over. The `logger`
 * receives a warning for failures, whose repeats are counted, for a handler that has run for two lease periods, and for one that has lost its
 * lease.
 */
export type EventHandler<Event> = (event: AddressedEvent<Event>, context: { readonly signal: AbortSignal }) => unknown;

/** The options of `consume`. */
export interface ConsumeOptions {
  /**
   * After how many milliseconds without a heartbeat from the process that runs the consumer, another one takes over.
   * Give all processes the same value. Default 5,000.
   */
  readonly leaseMs?: number | undefined;
  /** Where a new consumer starts: at the oldest retained event, or after the latest. An existing one continues. Default "oldest". */
  readonly from?: "oldest" | "now" | undefined;
}

/** A consumer in this process; see `consume`. */
export interface EventConsumer extends AsyncDisposable {
  /** Waits up to `leaseMs` for the running handler, stores the position, and lets another process continue. */
  stop(): Promise<void>;
}

/** What a consumer needs of its objects. */
type ConsumerHost = Pick<FeatureHost, "session" | "descriptions" | "isAlone" | "warn" | "observe">;

/** A call of the handler. */
interface Attempt {
  readonly page: EventPage;
  readonly at: number;
  /** The consumer's beat when it began. A lower one means that the consumer was removed or restored since. */
  readonly beat: number;
  readonly began: number;
  /** The duration at which it is next reported, in milliseconds. */
  reportMs: number;
}

/** Sends a command about a consumer. @returns the consumer's new state; null if there is none. */
export async function sendConsume(session: Pick<Session, "propose">, action: Consume[1], by: string, seen: Consumer) {
  return (await session.propose<Consumer | null>([CONSUME, action, by, seen] satisfies Consume)).result;
}

/**
 * Delivers events to a handler, at least once and in order, while it holds the consumer's lease; see
 * store/events/consumers.ts. The lease is renewed only while there are events, so an idle consumer writes nothing.
 *
 * A handler that blocks for longer than the lease would do so in each process that takes over. So a success counts even
 * after the lease is lost: the process takes the lease back to store it.
 */
export class RunningConsumer<Event> implements EventConsumer {
  /** Resolves when it has stopped, or its consumer was removed. */
  readonly ended: Promise<void>;
  /** How often the handler has failed on the event that is being delivered. */
  failures = 0;
  /** The latest of those errors. */
  error: string | undefined;
  readonly #host: ConsumerHost;
  readonly #handler: EventHandler<Event>;
  readonly #leaseMs: number;
  readonly #id = randomId();
  readonly #stopping = new AbortController();
  /** The current or last page being delivered, and the controller of its signal. */
  #page: EventPage | undefined;
  #delivery = new AbortController();
  /** The consumer as it was last seen, with the position that this process has reached. Null once it is removed. */
  #seen: Consumer | null;
  /** Until when the lease is guaranteed to be held, on the monotonic clock. */
  #leasedUntil = 0;
  #renewal: Promise<void> | undefined;
  /** The attempt that the delivery is waiting for. */
  #running: Attempt | undefined;
  /** The attempt that has succeeded for the latest event, until the store is known to have that position. */
  #succeeded: Attempt | undefined;

  constructor(host: ConsumerHost, registered: Consumer, handler: EventHandler<Event>, leaseMs: number) {
    this.#host = host;
    this.#seen = registered;
    this.#handler = handler;
    this.#leaseMs = leaseMs;
    this.ended = this.#run();
  }

  /** Whether it holds the lease, as far as it knows. Otherwise it stands by, and sees no failures. */
  get isActive(): boolean {
    return this.#seen?.holder === this.#id;
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    this.#delivery.abort();
    return this.ended;
  }

  /** Rereads the stored position, after another command has moved it. */
  async refresh(): Promise<void> {
    await this.#renewal?.catch(() => {});
    if (this.#seen?.holder === this.#id && !this.#stopping.signal.aborted) await this.#renew().catch(() => {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted && this.#seen !== null) {
      try {
        if (this.#succeeded !== undefined) await this.#recordLate(this.#succeeded);
        const page = await this.#nextPage(this.#seen.position);
        await this.#host.session.gate?.beforeWork(signal);
        if (await this.#acquire(page.first - 1)) await this.#deliver(page);
      } catch (error) {
        if ((error as RaftError).code === "ERR_STOPPED") return;
        await sleep(NODE_CLOCK, STANDBY_MS, signal);
      }
    }
    await this.#renewal?.catch(() => {});
    // If this fails, the lease expires and some events are delivered again.
    if (this.#seen?.holder === this.#id)
      await sendConsume(this.#host.session, "release", this.#id, this.#seen).catch(() => {});
  }

  /** Stores a success that no renewal has stored, unless the consumer is past it or its event no longer exists. */
  async #recordLate(attempt: Attempt): Promise<void> {
    const number = numberOf(attempt);
    const page = await fetchWithRetry(this.#host.session, number - 1, this.#stopping.signal);
    const isSame =
      page.first === number && page.events.length > 0 && identityAt(page, 0).eventId === identityOf(attempt).eventId;
    // A failed claim returns the current beat, and the next one passes it back.
    while (isSame && this.#succeeded === attempt && this.#seen !== null && this.#seen.beat >= attempt.beat) {
      if (this.#seen.holder === this.#id)
        this.#seen = { ...this.#seen, position: Math.max(this.#seen.position, number) };
      else if (this.#seen.position >= number) break;
      await this.#renew();
    }
    if (this.#succeeded === attempt) this.#succeeded = undefined;
  }

  /** Waits for events after a position, or until the store shows that the position is no longer valid. */
  #nextPage(after: number): Promise<EventPage> {
    const { session } = this.#host;
    const { signal } = this.#stopping;
    return watchOf(session).until(NEW_EVENTS, signal, async () => {
      const page = await fetchPage(session, after, { ...CHECK_OPTIONS, signal });
      return page.last === after ? undefined : page;
    });
  }

  /** Acquires or renews the lease. @returns false if that has to wait, or the consumer is not at this position. */
  async #acquire(position: number): Promise<boolean> {
    const { session, isAlone } = this.#host;
    const { signal } = this.#stopping;
    for (let since = performance.now(); this.#seen !== null && this.#seen.holder !== this.#id;) {
      const { name, beat, holder } = this.#seen;
      if (holder === "" || isAlone() || performance.now() - since > this.#leaseMs) break;
      await delay(Math.min(STANDBY_MS, this.#leaseMs), undefined, { signal });
      const all = await ask<Consumer[]>(session, { ask: "consumers" }, { consistency: "local", signal });
      this.#seen = all.find((consumer) => consumer.name === name) ?? null;
      if (this.#seen?.position !== position || this.#succeeded !== undefined) return false;
      if (this.#seen.beat !== beat) since = performance.now();
    }
    if (this.#leasedUntil - performance.now() < this.#leaseMs / 2 || this.#seen?.position !== position)
      await this.#renew();
    return this.#seen?.holder === this.#id && this.#seen.position === position;
  }

  async #deliver(page: EventPage): Promise<void> {
    const delivery = new AbortController();
    this.#page = page;
    this.#delivery = delivery;
    const renewals = setInterval(() => {
      this.#reportHang();
      this.#renew().catch(() => {});
    }, this.#leaseMs / 4);
    try {
      for (let at = 0; at < page.events.length; at++) if (!(await this.#handle(page, at, delivery.signal))) break;
    } finally {
      clearInterval(renewals);
      [this.failures, this.error] = [0, undefined];
    }
    await this.#renewal;
    if (!this.#stopping.signal.aborted && this.#seen?.holder === this.#id) await this.#renew();
  }

  /** Calls the handler until it succeeds, or the event is erased. @returns false if the delivery has ended first. */
  async #handle(page: EventPage, at: number, signal: AbortSignal): Promise<boolean> {
    const { session, descriptions, observe } = this.#host;
    for ([this.failures, this.error] = [0, undefined]; ;) {
      const isSkipped = await isErased(session, page, at, signal);
      if (performance.now() > this.#leasedUntil) await this.#renew();
      if (signal.aborted || this.#stopping.signal.aborted || this.#seen === null) return false;
      const { beat } = this.#seen;
      const attempt = { page, at, beat, began: performance.now(), reportMs: HANG_LEASES * this.#leaseMs };
      const { name } = this.#seen;
      const count = (failure?: Failure) => observe?.("consumer", name, performance.now() - attempt.began, failure);
      try {
        const handle = () => this.#handler(eventAt(page, at, descriptions), { signal });
        // In a copy of the context, so that the handler's `enterWith` does not reach later attempts.
        const handled = isSkipped ? undefined : currentContext().runInAsyncScope(handle);
        const isHandled = await this.#await(attempt, handled, signal);
        if (!isSkipped) count();
        return isHandled;
      } catch (cause) {
        count(signal.aborted ? undefined : FAILURE);
        if (signal.aborted) return false;
        const waitMs = backoff(RETRY_MS, this.failures++);
        const message = this.#describe("failed on", attempt, `, and retries in ${waitMs} ms: ${messageOf(cause)}`);
        this.error = headlineOf(cause);
        const kind = { source: `consumer ${this.#seen?.name}`, text: this.error };
        this.#host.warn(new RaftError("ERR_MACHINE_THREW", message, { cause }), kind);
        await sleep(NODE_CLOCK, waitMs, signal);
      }
    }
  }

  /** Awaits the handler's result, and records its success, however late. @returns whether it has succeeded. */
  async #await(attempt: Attempt, handled: unknown, signal: AbortSignal): Promise<boolean> {
    if (typeof (handled as PromiseLike<unknown> | undefined)?.then !== "function") {
      this.#succeed(attempt);
      return true;
    }
    this.#running = attempt;
    try {
      const noted = Promise.resolve(handled).then(() => this.#succeed(attempt));
      return await this.#unlessStuck(noted, signal);
    } finally {
      this.#running = undefined;
    }
  }

  #succeed(attempt: Attempt): void {
    const number = numberOf(attempt);
    if (this.#seen === null || this.#seen.position >= number) return;
    if (this.#succeeded === undefined || numberOf(this.#succeeded) < number) this.#succeeded = attempt;
    if (this.#seen.holder === this.#id && this.#seen.position === number - 1 && attempt.page === this.#page) {
      this.#seen = { ...this.#seen, position: number };
    } else {
      // The success is late, and this process may be redelivering the event by now. `#recordLate` runs once the
      // delivery has ended.
      this.#delivery.abort();
    }
  }

  #reportHang(): void {
    const attempt = this.#running;
    if (attempt === undefined || performance.now() - attempt.began < attempt.reportMs) return;
    const advice = ` for over ${attempt.reportMs} ms, and later events wait: give the handler's requests a timeout`;
    this.#warn("ERR_MACHINE_STUCK", "has been handling", attempt, advice);
    attempt.reportMs *= 2;
  }

  #warn(code: RaftErrorCode, verb: string, attempt: Attempt, rest: string): void {
    this.#host.warn(new RaftError(code, this.#describe(verb, attempt, rest)));
  }

  #describe(verb: string, attempt: Attempt, rest: string): string {
    return `the consumer ${this.#seen?.name} ${verb} event ${identityOf(attempt).position}${rest}`;
  }

  /**
   * Waits for a handler, but only for one more lease period once the signal is aborted.
   * @returns whether it has finished.
   */
  #unlessStuck(handled: Promise<void>, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve, reject) => {
      let timer: NodeJS.Timeout | undefined;
      const giveUp = () => {
        timer = setTimeout(() => resolve(false), this.#leaseMs);
      };
      if (signal.aborted) giveUp();
      else whenAborted(signal, giveUp);
      handled
        .then(() => resolve(true), reject)
        .finally(() => {
          clearTimeout(timer);
          forgetAbort(signal, giveUp);
        });
    });
  }

  /** Claims the lease and stores the position. One claim is in flight at a time. */
  #renew(): Promise<void> {
    this.#renewal ??= this.#claim().finally(() => {
      this.#renewal = undefined;
    });
    return this.#renewal;
  }

  async #claim(): Promise<void> {
    const sent = this.#seen;
    if (sent === null) return;
    const sentAt = performance.now();
    const stored = await sendConsume(this.#host.session, "claim", this.#id, sent);
    const isHeld = stored?.holder === this.#id;
    this.#leasedUntil = isHeld ? sentAt + this.#leaseMs : 0;
    const attempt = this.#running ?? this.#succeeded;
    if (sent.holder === this.#id && stored !== null && !isHeld && attempt !== undefined) {
      const advice = `, which another process repeats: if the handler blocks for ${this.#leaseMs} ms, raise leaseMs`;
      this.#warn("ERR_TIMEOUT", "has lost its lease at", attempt, advice);
    }
    if (this.#succeeded !== undefined && stored !== null && stored.position >= numberOf(this.#succeeded)) {
      this.#succeeded = undefined;
    }
    if (isHeld && stored.position === sent.position) {
      this.#seen = { ...stored, position: this.#seen?.position ?? stored.position };
    } else {
      this.#seen = stored;
      this.#delivery.abort();
    }
  }
}

function numberOf({ page, at }: Attempt): number {
  return page.first + at;
}

function identityOf({ page, at }: Attempt): EventIdentity {
  return identityAt(page, at);
}
