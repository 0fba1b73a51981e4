import { performance } from "../../timers.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Lessor } from "./lessor.ts";
import type { Member } from "./member.ts";

/** For so long after an answer of the leader a member renews leases without asking it, in milliseconds. */
const TRUST_MS = 100;

/**
 * Renews leases at the port of a member. As in etcd that changes nothing in the log. But a member that has no leader renews none, so it asks the
 * leader from time to time.
 */
export class Renewals {
  readonly #member: Member;
  readonly #lessor: Lessor;
  /** When the leader was asked to which it has answered last. */
  #ledAt = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> | undefined;

  constructor(member: Member, lessor: Lessor) {
    this.#member = member;
    this.#lessor = lessor;
  }

  /** @returns the TTL of the lease; undefined when the leader must be asked. */
  renew(ID: bigint): number | undefined {
    return performance.now() - this.#ledAt < TRUST_MS ? this.#lessor.renew(ID) : undefined;
  }

  /** @returns the TTL of the lease; 0 when there is none. */
  async renewAsking(ID: bigint): Promise<number> {
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
    });
    await this.#asking;
    const renewed = this.renew(ID);
    if (renewed !== undefined) return renewed;
    const request = encode("LeaseTimeToLiveRequest", { ID });
    const response = await this.#member.query("LeaseTimeToLive", request, null, "lease");
    const { TTL, grantedTTL } = decode("LeaseTimeToLiveResponse", response);
    return TTL < 0 ? 0 : this.#lessor.renewKnown(ID, grantedTTL);
  }

  async #ask(): Promise<void> {
    const now = performance.now();
    const response = await this.#member.query("Revocations", new Uint8Array(), null, "lease");
    this.#lessor.count(decode("RevocationsResponse", response).count);
    this.#ledAt = now;
  }
}
