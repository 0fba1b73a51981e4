import type { Session } from "../../actors/client/session.ts";
import { clearInterval, performance, setInterval } from "../../timers.ts";
import { errorOf, refusal } from "../errors.ts";
import type { EtcdCommand, EtcdQuery, EtcdResult } from "../machine.ts";
import { type Fields, METHODS, type Message, type RequestOf, type ResponseOf } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";

/** How often the lessor looks for leases that have expired. */
const TICK_MS = 100;

interface Lease {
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
  readonly #session: Session;
  readonly #leases = new Map<bigint, Lease>();
  readonly #timer: NodeJS.Timeout;
  /** The clock of the leases, in milliseconds. It stands still while this thread is blocked, since no client can renew a lease then. */
  #now = 0;
  /** How many leases the leader has seen revoked. When others were revoked since a lease was added, it may have been one of them. */
  #revocations = 0;
  /** Whether the cluster may have leases that are not in `#leases`. */
  #isBehind = true;

  constructor(session: Session) {
    this.#session = session;
    let last = performance.now();
    const tick = () => {
      const now = performance.now();
      this.#now += Math.min(now - last, 2 * TICK_MS);
      last = now;
      if (this.#isBehind) this.#learn();
      for (const [ID, lease] of this.#leases) if (lease.expiresAt <= this.#now) this.#expire(ID, lease);
    };
    this.#timer = setInterval(tick, TICK_MS).unref();
  }

  /** A lease was granted, or may have been. */
  add(ID: bigint, TTL: number): void {
    const expiresAt = this.#now + TTL * 1_000;
    this.#leases.set(ID, { TTL, expiresAt, revocations: this.#revocations, revoked: undefined });
  }

  remove(ID: bigint): void {
    this.#leases.delete(ID);
  }

  /** Notes how many leases the leader has seen revoked. */
  count(revocations: number): void {
    this.#revocations = revocations;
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
    await revoked;
    if (revoked !== undefined && !this.#leases.has(ID)) return 0;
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
    for (const [ID, { TTL }] of this.#leases) this.add(ID, TTL);
    // A grant whose outcome was unknown is decided now.
    this.#isBehind = true;
  }

  /** Revokes a lease at once, as if its time were over. @throws EtcdError when there is no such lease. */
  async revoke(ID: bigint): Promise<void> {
    try {
      await this.#session.propose(["LeaseRevoke", encode("LeaseRevokeRequest", { ID }), null] satisfies EtcdCommand);
    } catch (error) {
      throw errorOf(error);
    }
    this.remove(ID);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #expire(ID: bigint, lease: Lease): void {
    lease.revoked ??= this.revoke(ID).catch((error: Error) => {
      if (error.message === refusal("leaseNotFound").message) this.remove(ID);
      // It is tried again at the next tick.
      lease.revoked = undefined;
    });
  }

  async #learn(): Promise<void> {
    this.#isBehind = false;
    try {
      const { leases } = await this.#ask("LeaseLeases", {});
      const unknown = leases.filter(({ ID }) => !this.#leases.has(ID));
      const found = await Promise.all(unknown.map(({ ID }) => this.#ask("LeaseTimeToLive", { ID })));
      for (const { ID, TTL, grantedTTL } of found) if (TTL >= 0 && !this.#leases.has(ID)) this.add(ID, grantedTTL);
    } catch {
      this.#isBehind = true;
    }
  }

  async #ask<Name extends "LeaseLeases" | "LeaseTimeToLive">(
    name: Name,
    request: Fields<RequestOf<Name>>,
  ): Promise<Message<ResponseOf<Name>>> {
    const [requestType, responseType] = METHODS[name];
    const query: EtcdQuery = [name, encode<RequestOf<Name>>(requestType, request), null];
    const [, response] = await this.#session.query<EtcdResult>(query);
    return decode<ResponseOf<Name>>(responseType, response);
  }
}
