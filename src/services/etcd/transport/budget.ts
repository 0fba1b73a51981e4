import { clearInterval, queueMicrotask, setInterval } from "../../../timers.ts";
import type { Limits } from "../limits.ts";

/*
 * Accounts for the memory that clients occupy, per connection and in total. Each use has a dedicated pool, so that a
 * full one never blocks the work that empties it: responses drain without further requests, and admitted uploads
 * complete however many others wait.
 */

/**
 * `requestTimeoutMs` is divided into this many ticks. Unlike a clock, ticks do not advance while the event loop is
 * blocked.
 */
export const TIMEOUT_TICKS = 20;
/** The most memory that a long message needs: one page, plus one of read-ahead. */
export const PAGES_BYTES = 2 << 20;
/** A connection may be evicted from an exhausted pool after this many ticks without progress. */
const STALL_TICKS = TIMEOUT_TICKS / 2;
/** A connection that holds less than this is not worth evicting, in bytes. */
const MIN_EVICTED_BYTES = 32 << 10;
/**
 * Lightly loaded connections may overdraw a full pool by this share of its size, so that a few others cannot starve
 * them.
 */
const RESERVE = 0.5;
/** A connection is lightly loaded while it is below this share of its own limit. */
const LITTLE = 1 / 256;
/** The most parts of long messages that are fetched at once, for one connection and for all. */
const PULLS = 8;
const TOTAL_PULLS = 32;

/** Something that a call may have to wait for. */
export interface Waitable {
  /** Calls `retry` once, when the gate may be open. Waiting twice with the same function has no further effect. */
  wait(retry: () => void): void;
  cancel(retry: () => void): void;
}

/** One use of memory, by all connections. */
class Pool {
  readonly limit: number;
  used = 0;
  /** The shares that have waiters, in round-robin order. */
  readonly waiting = new Set<Share>();
  #isWaking = false;

  constructor(limit: number) {
    this.limit = limit;
  }

  wakeSoon(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    queueMicrotask(() => {
      this.#isWaking = false;
      // A share that is added again is visited again.
      for (const share of this.waiting) share.wakeOne();
    });
  }
}

/** One connection's share of a pool. The limit is soft: a caller that finds any capacity may add any amount. */
export class Share implements Waitable {
  used = 0;
  /** The ticks since the client last made progress. The share's user resets it. */
  stalledTicks = 0;
  readonly #pool: Pool;
  readonly #limit: number;
  #waiters: Set<() => void> | undefined;

  constructor(pool: Pool, limit: number) {
    this.#pool = pool;
    this.#limit = limit;
  }

  get hasCapacity(): boolean {
    return this.isBelow(1);
  }

  /** Whether there would be capacity if the limits were multiplied by `factor`. */
  isBelow(factor: number): boolean {
    const { used, limit } = this.#pool;
    const reserve = this.used < this.#limit * LITTLE ? RESERVE : 0;
    return this.used < this.#limit * factor && used < limit * (factor + reserve);
  }

  /** @param amount negative to release. */
  add(amount: number): void {
    this.used += amount;
    this.#pool.used += amount;
    if (amount < 0 && this.#pool.waiting.size > 0) this.#pool.wakeSoon();
  }

  wait(retry: () => void): void {
    this.#waiters ??= new Set();
    this.#waiters.add(retry);
    this.#pool.waiting.add(this);
  }

  cancel(retry: () => void): void {
    if (this.#waiters?.delete(retry) && this.#waiters.size === 0) this.#pool.waiting.delete(this);
  }

  /** If there is capacity, resumes the oldest waiter and moves to the end of the pool's queue. */
  wakeOne(): void {
    const [retry] = this.hasCapacity ? (this.#waiters ?? []) : [];
    if (retry === undefined) return;
    this.cancel(retry);
    if (this.#pool.waiting.delete(this)) this.#pool.waiting.add(this);
    retry();
  }
}

/** One connection's usage. Code that adds to a share must release it, at the latest when its work ends. */
export class Account {
  /** Open calls with their headers, and received bytes that are not dispatched. When it is full, calls are refused. */
  readonly held: Share;
  /** Reservations for large requests. When it is full, further ones wait for their flow-control window. */
  readonly uploads: Share;
  /** Requests that are being served. When it is full, further ones wait. */
  readonly served: Share;
  /** Responses that the operating system has not accepted yet. When it is full, requests and producers wait. */
  readonly output: Share;
  /** The pages of long messages in progress. When it is full, further ones wait before their first page. */
  readonly pages: Share;
  /** The number of parts of long messages that are being fetched. */
  readonly pulls: Share;
  /** Called on each tick, to drive the timeouts of the connection's reader. */
  onTick: () => void = () => {};
  /** Drops the connection. */
  readonly drop: () => void;

  constructor(pools: Pools, bytes: number, drop: () => void) {
    const limits = split(bytes);
    this.held = new Share(pools.held, limits.held);
    this.uploads = new Share(pools.uploads, limits.uploads);
    this.served = new Share(pools.served, limits.served);
    this.output = new Share(pools.output, limits.output);
    this.pages = new Share(pools.pages, limits.output);
    this.pulls = new Share(pools.pulls, PULLS);
    this.drop = drop;
  }

  /** The client has read something. */
  noteProgress(): void {
    this.output.stalledTicks = this.held.stalledTicks = this.pages.stalledTicks = 0;
  }

  /** What a request has to wait for before it is dispatched, if anything. */
  get obstacle(): Waitable | undefined {
    if (!this.served.hasCapacity) return this.served;
    return this.output.hasCapacity ? undefined : this.output;
  }
}

type Pools = Readonly<Record<"held" | "uploads" | "served" | "output" | "pages" | "pulls", Pool>>;

function split(bytes: number) {
  return { held: bytes / 2, uploads: bytes / 8, served: bytes / 8, output: bytes / 4 };
}

/** The accounts of all connections to an etcd's ports. Its single timer runs only while there are any. */
export class Budget {
  readonly #limits: Limits;
  readonly #pools: Pools;
  readonly #accounts = new Set<Account>();
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: Limits) {
    this.#limits = limits;
    const { held, uploads, served, output } = split(limits.maxClientBytes);
    this.#pools = {
      held: new Pool(held),
      uploads: new Pool(uploads),
      served: new Pool(served),
      output: new Pool(output),
      pages: new Pool(output),
      pulls: new Pool(TOTAL_PULLS),
    };
  }

  /** The bytes that are accounted for. */
  get bytes(): number {
    const { held, uploads, served, output, pages } = this.#pools;
    return held.used + uploads.used + served.used + output.used + pages.used;
  }

  /** @param drop closes the connection. @returns undefined when there are `maxConnections` already. */
  open(drop: () => void): Account | undefined {
    const { maxConnections, maxConnectionBytes, requestTimeoutMs } = this.#limits;
    if (this.#accounts.size >= maxConnections) return undefined;
    const account = new Account(this.#pools, maxConnectionBytes, drop);
    this.#accounts.add(account);
    this.#timer ??= setInterval(() => this.#tick(), requestTimeoutMs / TIMEOUT_TICKS).unref();
    return account;
  }

  close(account: Account): void {
    this.#accounts.delete(account);
    if (this.#accounts.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #tick(): void {
    for (const account of this.#accounts) account.onTick();
    for (const use of ["held", "uploads", "output", "pages"] as const) this.#evict(use);
  }

  /** Drops stalled connections, largest first, until the pool has capacity. */
  #evict(use: keyof Pools): void {
    const stalled: Account[] = [];
    for (const account of this.#accounts) {
      const share = account[use];
      share.stalledTicks = share.used < MIN_EVICTED_BYTES ? 0 : share.stalledTicks + 1;
      if (share.stalledTicks > STALL_TICKS) stalled.push(account);
    }
    let excess = this.#pools[use].used - this.#pools[use].limit;
    if (excess < 0) return;
    for (const account of stalled.sort((one, other) => other[use].used - one[use].used)) {
      excess -= account[use].used;
      account.drop();
      if (excess < 0) return;
    }
  }
}
