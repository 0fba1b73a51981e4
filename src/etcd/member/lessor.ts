import type { Session } from "../../actors/client/session.ts";
import { clearInterval, performance, setInterval } from "../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult } from "../machine.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { TimerWheel } from "./timer-wheel.ts";

/** How often the lessor checks for leases that have expired, in milliseconds. */
const TICK_MS = 100;
/** The resolution of their deadlines, in milliseconds. */
const SLOT_MS = 10;
/** The most revocations of expired leases in flight, so that clients' requests do not queue behind all of them. */
const MAX_REVOKING = 128;
/** In place of a count of revocations: the next renewal must ask the cluster. */
const UNCONFIRMED = -1;

interface Lease {
  readonly ID: bigint;
  /** In seconds. */
  readonly TTL: number;
  /** By the lessor's clock, in milliseconds. */
  expiresAt: number;
  /** The value of `#revocations` when the cluster had the lease. */
  readonly revocations: number;
  /** Resolves when the lease that has expired was revoked, or could not be. */
  revoked: Promise<void> | undefined;
}

/**
 * Measures the time of all leases, and revokes those that expire. As in etcd the time is not replicated: after a change of leadership or a restart
 * every lease has its full time again.
 */
export class Lessor {
  /** Changes when members must no longer rely on the leader's earlier answers about auth. */
  epoch = 0;
  readonly #session: Session;
  readonly #leases = new Map<bigint, Lease>();
  /** Each lease that is not being revoked, at or before its expiry. A renewal does not move it: that is done when it comes up. */
  readonly #deadlines = new TimerWheel<Lease>(SLOT_MS);
  readonly #timer: NodeJS.Timeout;
  /** The clock of the leases, in milliseconds. It stands still while this thread is blocked, since no client can renew a lease then. */
  #now = 0;
  /** How many leases the leader has seen revoked. When others were revoked since a lease was added, it may have been one of them. */
  #revocations = 0;
  #revoking = 0;
  /** Whether the cluster may have leases that are not in `#leases`. */
  #isBehind = true;
  #isLoading = false;
  #isClosed = false;

  constructor(session: Session) {
    this.#session = session;
    let last = performance.now();
    const tick = () => {
      const now = performance.now();
      this.#now += Math.min(now - last, 2 * TICK_MS);
      last = now;
      if (this.#isBehind && !this.#isLoading) this.#load();
      this.#expireDue();
    };
    this.#timer = setInterval(tick, TICK_MS).unref();
  }

  /** A lease was granted, or may have been. */
  add(ID: bigint, TTL: number, revocations = this.#revocations): void {
    this.remove(ID);
    const lease = { ID, TTL, expiresAt: this.#now + TTL * 1_000, revocations, revoked: undefined };
    this.#leases.set(ID, lease);
    this.#deadlines.set(lease, lease.expiresAt);
  }

  /** A lease was revoked. */
  remove(ID: bigint): void {
    const lease = this.#leases.get(ID);
    if (lease !== undefined) this.#deadlines.delete(lease);
    this.#leases.delete(ID);
  }

  /** Notes how many leases the leader has seen revoked. */
  count(revocations: number): void {
    this.#revocations = revocations;
  }

  /** Auth may have been enabled: every member must ask the leader before its next renewal. */
  distrust(): void {
    this.epoch++;
  }

  /** Gives a lease its full time again. @returns its TTL; undefined when the cluster must be asked whether there is such a lease. */
  renew(ID: bigint): number | undefined {
    const lease = this.#leases.get(ID);
    if (lease === undefined || lease.revoked !== undefined || lease.revocations !== this.#revocations) return undefined;
    lease.expiresAt = this.#now + lease.TTL * 1_000;
    return lease.TTL;
  }

  /**
   * Does the same with a lease that the cluster has.
   * @returns its TTL; 0 when it was about to be revoked.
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

  /** The seconds that a lease has left; undefined when the lessor does not know it yet. */
  left(ID: bigint): number | undefined {
    const lease = this.#leases.get(ID);
    return lease && Math.max(0, Math.floor((lease.expiresAt - this.#now) / 1_000));
  }

  /** There is a new leader. */
  startAnew(): void {
    for (const lease of this.#leases.values()) lease.expiresAt = this.#now + lease.TTL * 1_000;
    // A grant whose outcome was unknown is decided now.
    this.#isBehind = true;
  }

  /**
   * Revokes a lease at once, as if its time were over.
   * @param given its id, with or without a sign.
   * @throws EtcdError when there is no such lease.
   */
  async revoke(given: bigint): Promise<void> {
    const ID = BigInt.asUintN(64, given);
    try {
      await this.#session.propose(["LeaseRevoke", encode("LeaseRevokeRequest", { ID }), null] satisfies EtcdCommand);
    } catch (error) {
      throw errorOf(error);
    }
    this.remove(ID);
  }

  /** Stops the clock. No further lease is revoked. */
  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
  }

  #expireDue(): void {
    while (this.#revoking < MAX_REVOKING && !this.#isClosed) {
      const lease = this.#deadlines.take(this.#now);
      if (lease === undefined) return;
      if (lease.expiresAt > this.#now) this.#deadlines.set(lease, lease.expiresAt);
      else lease.revoked = this.#expire(lease);
    }
  }

  async #expire(lease: Lease): Promise<void> {
    this.#revoking++;
    await this.revoke(lease.ID).catch(({ message }: Error) => {
      lease.revoked = undefined;
      if (this.#leases.get(lease.ID) !== lease) return;
      if (message === refusal("leaseNotFound").message) this.remove(lease.ID);
      else this.#deadlines.set(lease, this.#now + TICK_MS);
    });
    this.#revoking--;
    this.#expireDue();
  }

  /** Adds the cluster's leases that are missing here, a page at a time. After a failure the next tick starts again. */
  async #load(): Promise<void> {
    this.#isBehind = false;
    this.#isLoading = true;
    try {
      let from = 0n;
      do {
        const query: EtcdQuery = ["LeasesPart", encode("LeasesPartRequest", { from }), null];
        const [, response] = await this.#session.query<EtcdResult>(query);
        const { leases, next } = decode("LeasesPartResponse", response);
        for (const { ID, TTL } of leases) if (!this.#leases.has(ID)) this.add(ID, TTL, UNCONFIRMED);
        from = next;
      } while (from !== 0n && !this.#isClosed);
    } catch {
      this.#isBehind = true;
    }
    this.#isLoading = false;
  }
}
