import { performance } from "../../timers.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Lessor } from "./lessor.ts";
import type { Member } from "./member.ts";

/** For so long after an answer of the leader a member renews leases without asking it, in milliseconds. */
const TRUST_MS = 100;

/**
 * Renews leases at the port of a member. As in etcd that changes nothing in the log. But a member that has no leader renews none, so it asks the
 * leader from time to time. While auth is enabled it asks for each renewal, since the permission depends on the keys of the lease.
 */
export class Renewals {
  readonly #member: Member;
  readonly #lessor: Lessor;
  /** When the leader was asked to which it has answered last. */
  #ledAt = Number.NEGATIVE_INFINITY;
  /** The epoch of the lessor in which the leader has answered that auth is disabled; undefined when it is enabled. */
  #openIn: number | undefined;
  #asking: Promise<void> | undefined;

  constructor(member: Member, lessor: Lessor) {
    this.#member = member;
    this.#lessor = lessor;
  }

  /** @returns the TTL of the lease; undefined when the leader must be asked. */
  renew(ID: bigint): number | undefined {
    const isTrusted = this.#openIn === this.#lessor.epoch && performance.now() - this.#ledAt < TRUST_MS;
    return isTrusted ? this.#lessor.renew(ID) : undefined;
  }

  /** @returns the TTL of the lease; 0 when there is none. @throws when the user may not renew it, or no leader answers. */
  async renewAsking(ID: bigint, user: string): Promise<number> {
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
    });
    await this.#asking;
    const renewed = this.renew(ID);
    if (renewed !== undefined) return renewed;
    const response = await this.#member.query("LeaseKeepAlive", encode("LeaseKeepAliveRequest", { ID }), user, "lease");
    const { TTL } = decode("LeaseKeepAliveResponse", response);
    return TTL === 0 ? 0 : this.#lessor.renewKnown(ID, TTL);
  }

  async #ask(): Promise<void> {
    const now = performance.now();
    const { epoch } = this.#lessor;
    const response = await this.#member.query("Revocations", new Uint8Array(), null, "lease");
    const { count, isAuthEnabled } = decode("RevocationsResponse", response);
    this.#lessor.count(count);
    this.#openIn = isAuthEnabled ? undefined : epoch;
    this.#ledAt = now;
  }
}
