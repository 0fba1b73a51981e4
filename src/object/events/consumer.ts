import { randomBytes } from "node:crypto";
import type { Session } from "../../actors/client/session.ts";
import { forgetAbort, whenAborted } from "../../actors/shared/abort.ts";
import { RaftError } from "../../base/errors.ts";
import { clearInterval, clearTimeout, delay, performance, setInterval, setTimeout } from "../../timers.ts";
import type { Description } from "../runner/runner.ts";
import { CONSUME, type Consume, type Consumer, type EventPage, type Query } from "../store/protocol.ts";
import { identityAt } from "./identity.ts";
import { type AddressedEvent, eventAt, POLL_TIMEOUT_MS, unlessTransient } from "./read-events.ts";

/** How often a process that does not hold the lease looks at it, and the delay after a failed request. */
const STANDBY_MS = 200;
/** The delay before a handler that has thrown is called again. It doubles with each failure. */
const RETRY_MS = { first: 100, longest: 30_000 } as const;

/**
 * Handles an event. If it throws or rejects, it is called again with the same event, after a delay that doubles from
 * 0.1 to 30 seconds. `signal` is aborted when the consumer stops, or another process has taken it over.
 */
export type EventHandler<Event> = (event: AddressedEvent<Event>, context: { readonly signal: AbortSignal }) => unknown;

/** The options of `consume`. */
export interface ConsumeOptions {
  /**
   * After how many milliseconds without a sign of life from the process that runs the consumer another one takes over.
   * Give all processes the same value. Default 5,000.
   */
  readonly leaseMs?: number | undefined;
}

/** A consumer in this process; see `consume`. */
export interface EventConsumer extends AsyncDisposable {
  /** Waits up to `leaseMs` for the running handler, stores the position, and lets another process continue. */
  stop(): Promise<void>;
}

/** What a consumer needs of its objects. */
export interface ConsumerHost {
  readonly session: Pick<Session, "read" | "propose">;
  readonly descriptions: ReadonlyMap<string, Description>;
  /** Whether no other process can be running the consumer. */
  readonly isAlone: () => boolean;
  readonly warn: (error: RaftError) => void;
}

/** Sends a command about a consumer. @returns it afterwards; null if there is none. */
export async function sendConsume(session: Pick<Session, "propose">, action: Consume[1], by: string, seen: Consumer) {
  return (await session.propose<Consumer | null>([CONSUME, action, by, seen] satisfies Consume)).result;
}

/**
 * Delivers events to a handler, at least once and in order, while it holds the consumer's lease; see
 * store/consumers.ts. The lease is renewed only while there are events, so an idle consumer writes nothing.
 */
export class RunningConsumer<Event> implements EventConsumer {
  /** Resolves when it has stopped, or its consumer was removed. */
  readonly ended: Promise<void>;
  readonly #host: ConsumerHost;
  readonly #handler: EventHandler<Event>;
  readonly #leaseMs: number;
  readonly #id = randomBytes(9).toString("base64url");
  readonly #stopping = new AbortController();
  /** Belongs to the page that is being delivered. */
  #delivery = new AbortController();
  /** The consumer as it was last seen, with the position that this process has reached. Null once it is removed. */
  #seen: Consumer | null;
  /** Until when the lease is certain, on the monotonic clock. */
  #leasedUntil = 0;
  #renewal: Promise<void> | undefined;

  constructor(host: ConsumerHost, registered: Consumer, handler: EventHandler<Event>, leaseMs: number) {
    this.#host = host;
    this.#seen = registered;
    this.#handler = handler;
    this.#leaseMs = leaseMs;
    this.ended = this.#run();
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    this.#delivery.abort();
    return this.ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted && this.#seen !== null) {
      try {
        const page = await this.#nextPage(this.#seen.position);
        if (await this.#acquire(page.first - 1)) await this.#deliver(page);
      } catch (error) {
        if ((error as RaftError).code === "ERR_STOPPED") return;
        await pause(STANDBY_MS, signal);
      }
    }
    await this.#renewal?.catch(() => {});
    // If this fails, the lease runs out and some events are delivered again.
    if (this.#seen?.holder === this.#id)
      await sendConsume(this.#host.session, "release", this.#id, this.#seen).catch(() => {});
  }

  /** Waits for events after a position, or until the store shows that the position is not valid any more. */
  async #nextPage(after: number): Promise<EventPage> {
    const query: Query = { ask: "events", after };
    const options = { consistency: "local", timeoutMs: POLL_TIMEOUT_MS, signal: this.#stopping.signal } as const;
    for (let minIndex = 0; ; ) {
      const read = await this.#host.session.read<EventPage>(query, { ...options, minIndex }).catch(unlessTransient);
      if (read !== undefined && read.answer.last !== after) return read.answer;
      minIndex = read === undefined ? 0 : read.index + 1;
    }
  }

  /** Takes or renews the lease. @returns false if that has to wait, or the consumer is not at this position. */
  async #acquire(position: number): Promise<boolean> {
    const { session, isAlone } = this.#host;
    const { signal } = this.#stopping;
    for (let since = performance.now(); this.#seen !== null && this.#seen.holder !== this.#id; ) {
      const { name, beat, holder } = this.#seen;
      if (holder === "" || isAlone() || performance.now() - since > this.#leaseMs) break;
      await delay(Math.min(STANDBY_MS, this.#leaseMs), undefined, { signal });
      const { answer } = await session.read<Consumer[]>({ ask: "consumers" } satisfies Query, {
        consistency: "local",
        signal,
      });
      this.#seen = answer.find((consumer) => consumer.name === name) ?? null;
      if (this.#seen?.position !== position) return false;
      if (this.#seen.beat !== beat) since = performance.now();
    }
    if (this.#leasedUntil - performance.now() < this.#leaseMs / 2 || this.#seen?.position !== position)
      await this.#renew();
    return this.#seen?.holder === this.#id && this.#seen.position === position;
  }

  async #deliver(page: EventPage): Promise<void> {
    const delivery = new AbortController();
    this.#delivery = delivery;
    const renewals = setInterval(() => this.#renew().catch(() => {}), this.#leaseMs / 4);
    try {
      for (let at = 0; at < page.events.length && (await this.#handle(page, at, delivery.signal)); at++) {
        if (this.#seen?.holder === this.#id && this.#seen.position === page.first + at - 1) {
          this.#seen = { ...this.#seen, position: page.first + at };
        }
      }
    } finally {
      clearInterval(renewals);
    }
    await this.#renewal;
    if (!this.#stopping.signal.aborted && this.#seen?.holder === this.#id) await this.#renew();
  }

  /** Calls the handler until it succeeds. @returns false if the delivery has ended first. */
  async #handle(page: EventPage, at: number, signal: AbortSignal): Promise<boolean> {
    const { descriptions, warn } = this.#host;
    for (let waitMs: number = RETRY_MS.first; ; waitMs = Math.min(2 * waitMs, RETRY_MS.longest)) {
      if (performance.now() > this.#leasedUntil) await this.#renew();
      if (signal.aborted || this.#stopping.signal.aborted) return false;
      try {
        return await this.#unlessStuck(this.#handler(eventAt(page, at, descriptions), { signal }), signal);
      } catch (cause) {
        if (signal.aborted) return false;
        const problem = cause instanceof Error ? cause.message : "see `cause`";
        const message = `the consumer ${this.#seen?.name} failed on event ${identityAt(page, at).position}, and retries in ${waitMs} ms: ${problem}`;
        warn(new RaftError("ERR_MACHINE_THREW", message, { cause }));
        await pause(waitMs, signal);
      }
    }
  }

  /** Waits for a handler, but only for one more lease once the signal is aborted. @returns whether it has finished. */
  async #unlessStuck(handled: unknown, signal: AbortSignal): Promise<boolean> {
    if (typeof (handled as PromiseLike<unknown> | undefined)?.then !== "function") return true;
    return new Promise((resolve, reject) => {
      let timer: NodeJS.Timeout | undefined;
      const giveUp = () => {
        timer = setTimeout(resolve, this.#leaseMs, false);
      };
      if (signal.aborted) giveUp();
      else whenAborted(signal, giveUp);
      Promise.resolve(handled)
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
    if (isHeld && stored.position === sent.position) {
      this.#seen = { ...stored, position: this.#seen?.position ?? stored.position };
    } else {
      this.#seen = stored;
      this.#delivery.abort();
    }
  }
}

/** A delay that ends early, without an error, when the signal is aborted. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return delay(ms, undefined, { signal }).catch(() => {});
}
