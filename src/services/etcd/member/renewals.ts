import { performance } from "../../../timers.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Lessor } from "./lessor.ts";
import type { Member } from "./member.ts";

/** After a response from the leader, a member renews leases locally for this many milliseconds. */
const TRUST_MS = 100;

/**
 * Renews leases at a member's port. As in etcd, renewals are not logged. But a member without a leader must not renew,
 * so it checks with the leader periodically. While auth is enabled it checks on every renewal, since the permission
 * depends on the lease's keys.
 */
export class Renewals {
  readonly #member: Member;
  readonly #lessor: Lessor;
  /** When the last request that the leader answered was sent. */
  #ledAt = Number.NEGATIVE_INFINITY;
  /** The lessor's epoch in which the leader reported that auth is disabled; undefined if it is enabled. */
  #openIn: number | undefined;
  #querying: Promise<void> | undefined;

  constructor(member: Member, lessor: Lessor) {
    this.#member = member;
    this.#lessor = lessor;
  }

  /** @returns the lease's TTL; undefined if the leader must be queried. */
  renew(ID: bigint): number | undefined {
    const isTrusted = this.#openIn === this.#lessor.epoch && performance.now() - this.#ledAt < TRUST_MS;
    return isTrusted ? this.#lessor.renew(ID) : undefined;
  }

  /** @returns the lease's TTL; 0 if it does not exist. @throws if the user may not renew it, or no leader responds. */
  renewViaLeader(ID: bigint, user: string): Promise<number> {
    const renewal = this.#confirmAndRenew(ID, user);
    // The renewal of a member that is cut off would only delay the expiry until it times out.
    return this.#member.isCutOff ? renewal : this.#lessor.keepDuring(ID, renewal);
  }

  async #confirmAndRenew(ID: bigint, user: string): Promise<number> {
    this.#querying ??= this.#queryLeader().finally(() => {
      this.#querying = undefined;
    });
    await this.#querying;
    const renewed = this.renew(ID);
    if (renewed !== undefined) return renewed;
    const response = await this.#member.query("LeaseKeepAlive", encode("LeaseKeepAliveRequest", { ID }), user, "lease");
    const { TTL } = decode("LeaseKeepAliveResponse", response);
    return TTL === 0 ? 0 : this.#lessor.renewKnown(ID, TTL);
  }

  async #queryLeader(): Promise<void> {
    const now = performance.now();
    const { epoch } = this.#lessor;
    const response = await this.#member.query("Revocations", new Uint8Array(), null, "lease");
    const { count, isAuthEnabled } = decode("RevocationsResponse", response);
    this.#lessor.count(count);
    this.#openIn = isAuthEnabled ? undefined : epoch;
    this.#ledAt = now;
  }
}
