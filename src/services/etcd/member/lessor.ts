import type { Session } from "../../../cluster/client/session.ts";
import { clearInterval, delay, performance, setInterval } from "../../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult } from "../machine.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { TimerWheel } from "./timer-wheel.ts";

/** How often the lessor checks for leases that have expired, in milliseconds. */
const TICK_MS = 100;
/** The most that the leases' clock advances between two ticks, in milliseconds. */
const MAX_STEP_MS = 2 * TICK_MS;
/** A longer wait for the leader is an outage, in milliseconds. It is just below the timeout of a client's renewal. */
const OUTAGE_MS = 4_000;
/** The resolution of their deadlines, in milliseconds. */
const SLOT_MS = 10;
/** The most revocations of expired leases in flight, so that clients' requests do not queue behind all of them. */
const MAX_REVOKING = 128;
/** A sentinel for `revocations`: the next renewal must query the cluster. */
const UNCONFIRMED = -1;

interface Lease {
  readonly ID: bigint;
  /** In seconds. */
  readonly TTL: number;
  /** By the lessor's clock, in milliseconds. */
  expiresAt: number;
  /** The value of `#revocations` when the lease was last known to exist. */
  revocations: number;
  /** How many renewals arrived in time and still wait for the leader. */
  renewing: number;
  /** Resolves when the revocation of the expired lease has succeeded or failed. */
  revoked: Promise<void> | undefined;
}

/** Resolves with the leader's term, once a quorum has confirmed that leader after the call. It waits through an outage. */
export type ConfirmLeader = (signal: AbortSignal) => Promise<number>;

/**
 * Times all leases of a cluster, and revokes those that expire. As in etcd, the remaining time is not replicated: a leader
 * change or a restart resets every lease to its full TTL.
 *
 * Invariants:
 * - A lease lasts at least its TTL, since the leases' clock never runs faster than real time.
 * - No lease expires for lack of a leader. It is revoked only if a leader was confirmed after its deadline, and it gets
 *   back the time of an outage. A leader that is only slow to confirm is no outage.
 * - A renewal that arrives before the deadline is decided before the lease can expire.
 */
export class Lessor {
  /** Changes when members must no longer rely on the leader's earlier answers about auth. */
  epoch = 0;
  readonly #session: Session;
  readonly #confirmLeader: ConfirmLeader;
  readonly #leases = new Map<bigint, Lease>();
  /**
   * Every lease that is not being revoked, scheduled at or before its expiry. A renewal reschedules it lazily, when it
   * comes due.
   */
  readonly #deadlines = new TimerWheel<Lease>(SLOT_MS);
  readonly #closed = new AbortController();
  /** The last tick, on the leases' clock and on the real one. */
  #tick = { time: 0, at: performance.now() };
  /** The deadlines up to this time may be enforced. */
  #confirmedUntil = 0;
  /** When the last tick had its confirmation, or needed none, on the leases' clock. */
  #servedAt = 0;
  /** The latest term in which the cluster had a leader. */
  #term = 0;
  /**
   * How many revocations the leader has applied. If this has changed since a lease was added, that lease may have been
   * revoked.
   */
  #revocations = 0;
  #revoking = 0;
  /** Whether the cluster may have leases that are not in `#leases`. */
  #isBehind = true;
  /** Whether the next tick confirms the leader even if no lease is due. Otherwise an idle cluster is left to sleep. */
  #mustConfirm = false;
  /** Whether the wait for the next confirmation is an outage, however short it is. */
  #suspectsOutage = false;
  #isTicking = false;

  constructor(session: Session, confirmLeader: ConfirmLeader) {
    this.#session = session;
    this.#confirmLeader = confirmLeader;
    this.#startClock();
  }

  /** A lease was granted, or may have been. */
  add(ID: bigint, TTL: number, revocations = this.#revocations): void {
    this.remove(ID);
    const lease = { ID, TTL, expiresAt: this.#now() + TTL * 1_000, revocations, renewing: 0, revoked: undefined };
    this.#leases.set(ID, lease);
    this.#deadlines.set(lease, lease.expiresAt);
    this.#startClock();
  }

  /** A lease was revoked. */
  remove(ID: bigint): void {
    const lease = this.#leases.get(ID);
    if (lease !== undefined) this.#deadlines.delete(lease);
    this.#leases.delete(ID);
  }

  /**
   * Awaits a revocation that has just been proposed, and forgets the lease. If the lease was added again meanwhile, that
   * may be a later grant of the same id. It then keeps its deadline, and its next renewal asks the cluster.
   */
  async removeAfter<Result>(ID: bigint, revocation: Promise<Result>): Promise<Result> {
    const before = this.#leases.get(ID);
    const result = await revocation;
    const lease = this.#leases.get(ID);
    if (lease === before) this.remove(ID);
    else if (lease !== undefined) lease.revocations = UNCONFIRMED;
    return result;
  }

  /** Records how many revocations the leader has applied. */
  count(revocations: number): void {
    this.#revocations = revocations;
  }

  /** Auth may have been enabled: every member must query the leader before its next renewal. */
  distrust(): void {
    this.epoch++;
  }

  /** The cluster may have lost its leader. The time until one is confirmed does not count. */
  suspectOutage(): void {
    this.#suspectsOutage = true;
  }

  /** Resets a lease to its full TTL. @returns the TTL; undefined if the cluster must confirm that the lease exists. */
  renew(ID: bigint): number | undefined {
    const lease = this.#leases.get(ID);
    if (lease === undefined || lease.revoked !== undefined || lease.revocations !== this.#revocations) return undefined;
    lease.expiresAt = this.#now() + lease.TTL * 1_000;
    return lease.TTL;
  }

  /** Keeps a lease from expiring until `renewal` settles, unless it is already known to be overdue. */
  async keepDuring(ID: bigint, renewal: Promise<number>): Promise<number> {
    // An outage that no event reports must be noticed while it keeps clients from renewing.
    this.#mustConfirm = true;
    const lease = this.#leases.get(ID);
    if (lease === undefined || lease.expiresAt <= this.#confirmedUntil) return renewal;
    lease.renewing++;
    return renewal.finally(() => lease.renewing--);
  }

  /**
   * Renews a lease that the cluster has confirmed.
   * @returns its TTL; 0 if it was about to be revoked.
   */
  async renewKnown(ID: bigint, TTL: number): Promise<number> {
    const revoked = this.#leases.get(ID)?.revoked;
    if (revoked !== undefined) {
      await revoked;
      if (!this.#leases.has(ID)) return 0;
    }
    this.add(ID, TTL);
    return TTL;
  }

  /** A lease's remaining seconds; undefined if the lessor does not know it yet. */
  left(ID: bigint): number | undefined {
    const lease = this.#leases.get(ID);
    return lease && Math.max(0, Math.floor((lease.expiresAt - this.#now()) / 1_000));
  }

  /** The cluster has a leader. If its term is new, every lease gets its full TTL. */
  onLeader(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#extendAll(Number.POSITIVE_INFINITY);
    // Any grant with an indeterminate outcome is now decided.
    this.#isBehind = true;
    this.#startClock();
  }

  /**
   * Revokes a lease immediately, as if it had expired.
   * @param requestedId its id, signed or unsigned.
   * @throws EtcdError if there is no such lease.
   */
  async revoke(requestedId: bigint, limits: Parameters<Session["propose"]>[1] = {}): Promise<void> {
    const ID = BigInt.asUintN(64, requestedId);
    const command: EtcdCommand = ["LeaseRevoke", encode("LeaseRevokeRequest", { ID }), null];
    try {
      await this.removeAfter(ID, this.#session.propose(command, limits));
    } catch (error) {
      throw errorOf(error);
    }
  }

  /** Stops the clock. No further lease is revoked. */
  close(): void {
    this.#closed.abort();
  }

  /** Gives every lease `ms` more milliseconds, up to its full TTL. */
  #extendAll(ms: number): void {
    const now = this.#now();
    for (const lease of this.#leases.values())
      lease.expiresAt = Math.min(lease.expiresAt + ms, now + lease.TTL * 1_000);
  }

  /**
   * The leases' clock, in milliseconds. It stops soon after a tick is overdue: while this thread is blocked, since no
   * client can renew a lease then, and while there are no leases.
   */
  #now(at = performance.now()): number {
    return this.#tick.time + Math.min(at - this.#tick.at, MAX_STEP_MS);
  }

  #advanceClock(): void {
    const at = performance.now();
    this.#tick = { time: this.#now(at), at };
  }

  /** Ticks while there are leases to time or to load. The next tick repeats one that has failed. */
  async #startClock(): Promise<void> {
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#advanceClock();
    const clock = setInterval(() => this.#advanceClock(), TICK_MS).unref();
    const { signal } = this.#closed;
    while (!signal.aborted && (this.#leases.size > 0 || this.#isBehind)) {
      await delay(TICK_MS, undefined, { signal, ref: false })
        .then(() => this.#onTick())
        .catch(() => this.suspectOutage());
    }
    clearInterval(clock);
    this.#isTicking = false;
  }

  async #onTick(): Promise<void> {
    const now = this.#now();
    const wasSuspected = this.#suspectsOutage;
    if (wasSuspected || this.#mustConfirm || this.#isBehind || this.#deadlines.hasDue(now)) {
      this.#suspectsOutage = false;
      this.#mustConfirm = false;
      this.onLeader(await this.#confirmLeader(this.#closed.signal));
      const waitedMs = this.#now() - this.#servedAt;
      if (wasSuspected || this.#suspectsOutage || waitedMs > OUTAGE_MS) this.#extendAll(waitedMs);
    }
    this.#confirmedUntil = now;
    this.#servedAt = this.#now();
    this.#expireDue();
    if (this.#isBehind) await this.#load();
  }

  #expireDue(): void {
    while (this.#revoking < MAX_REVOKING && !this.#closed.signal.aborted) {
      const lease = this.#deadlines.take(this.#confirmedUntil);
      if (lease === undefined) return;
      if (lease.expiresAt > this.#confirmedUntil) this.#deadlines.set(lease, lease.expiresAt);
      else if (lease.renewing > 0) this.#deadlines.set(lease, this.#now() + TICK_MS);
      else lease.revoked = this.#expire(lease);
    }
  }

  async #expire(lease: Lease): Promise<void> {
    this.#revoking++;
    // A revocation that has timed out may still be applied, after a renewal has promised the lease a full TTL.
    const limits = { timeoutMs: Number.POSITIVE_INFINITY, signal: this.#closed.signal };
    await this.revoke(lease.ID, limits).catch(({ message }: Error) => {
      lease.revoked = undefined;
      if (this.#leases.get(lease.ID) !== lease) return;
      if (message === refusal("leaseNotFound").message) this.remove(lease.ID);
      else this.#deadlines.set(lease, this.#now() + TICK_MS);
    });
    this.#revoking--;
    this.#expireDue();
  }

  /** Adds the cluster's leases that are missing here, a page at a time. */
  async #load(): Promise<void> {
    const term = this.#term;
    let from = 0n;
    do {
      const query: EtcdQuery = ["LeasesPart", encode("LeasesPartRequest", { from }), null];
      const [, response] = await this.#session.query<EtcdResult>(query, { signal: this.#closed.signal });
      const { leases, next } = decode("LeasesPartResponse", response);
      for (const { ID, TTL } of leases) if (!this.#leases.has(ID)) this.add(ID, TTL, UNCONFIRMED);
      from = next;
    } while (from !== 0n);
    this.#isBehind = term !== this.#term;
  }
}
