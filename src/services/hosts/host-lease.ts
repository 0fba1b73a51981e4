import { type Clock, sleep } from "../../base/time/clock.ts";
import { is, isRefusal, type RetryingClient } from "./connection/etcd.ts";

/** How long a host counts as up after its last keep-alive, in seconds. */
const TTL_SECONDS = 10;
export const KEEP_ALIVE_MS = 3_000;
/** Short enough for a second attempt, on another member, to come before the lease expires. */
export const KEEP_ALIVE_TIMEOUT_MS = 2_000;

export interface LeaseListener {
  /** Called every few seconds, with whether there is a new lease. */
  readonly onTick: (isNew: boolean) => void;
  /** This lease was granted or kept alive. */
  readonly onRenewed: (lease: bigint) => void;
}

/**
 * Holds a lease in etcd while this host is up.
 *
 * If the lease expires because the process was paused, the host obtains a new one. Keys attached to the old lease are
 * lost, so every use of such a key must check its `create_revision`.
 */
export class HostLease {
  readonly #requests: RetryingClient;
  readonly #clock: Clock;
  readonly #listener: LeaseListener;
  #lease: bigint | undefined;
  #notFound: bigint | undefined;
  #renewal: Promise<void> | undefined;
  #isOver = false;

  constructor(requests: RetryingClient, clock: Clock, listener: LeaseListener) {
    this.#requests = requests;
    this.#clock = clock;
    this.#listener = listener;
  }

  /** The current lease. Undefined while etcd is too full to grant one; the host still reads the log. */
  get lease(): bigint | undefined {
    return this.#lease;
  }

  /** @throws EtcdError */
  async begin(): Promise<void> {
    await this.#grant();
    if (this.#lease !== undefined) this.#listener.onRenewed(this.#lease);
    void this.#keep();
  }

  /** Keeps the lease alive, or replaces it if it is lost. Never rejects. */
  renew(): Promise<void> {
    this.#renewal ??= this.#renew().finally(() => {
      this.#renewal = undefined;
    });
    return this.#renewal;
  }

  /** etcd has refused a put with "lease not found". The next renewal replaces that lease. */
  notFound(lease: bigint): void {
    if (lease === this.#lease) this.#notFound = lease;
  }

  /** Lets the lease expire. */
  abandon(): void {
    this.#isOver = true;
  }

  /** Removes this host's keys. */
  async end(): Promise<void> {
    this.#isOver = true;
    if (this.#lease !== undefined) await this.#requests.etcd.call("LeaseRevoke", { ID: this.#lease }).catch(() => {});
  }

  async #grant(): Promise<void> {
    this.#lease = undefined;
    try {
      this.#lease = (await this.#requests.call("LeaseGrant", { TTL: TTL_SECONDS })).ID;
    } catch (error) {
      if (!is(error, "noSpace")) throw error;
    }
  }

  async #keep(): Promise<void> {
    for (;;) {
      await sleep(this.#clock, KEEP_ALIVE_MS);
      if (this.#isOver) return;
      await this.renew();
    }
  }

  async #renew(): Promise<void> {
    const ID = this.#lease;
    try {
      const isAlive = await this.#keepAlive();
      if (!isAlive && !this.#isOver) await this.#grant();
      if (this.#lease !== undefined) this.#listener.onRenewed(this.#lease);
    } catch (error) {
      // The next attempt may reach another member. A refusal, such as a revoked permission, fails the host's other
      // requests too.
      if (!isRefusal(error)) this.#requests.etcd.nextMember();
    }
    if (!this.#isOver) this.#listener.onTick(this.#lease !== ID);
  }

  /** @returns false if the lease is lost. etcd says so with a TTL of 0, and its gRPC proxy with an error. */
  async #keepAlive(): Promise<boolean> {
    const ID = this.#lease;
    if (ID === undefined || ID === this.#notFound) return false;
    try {
      return (await this.#requests.etcd.call("LeaseKeepAlive", { ID }, KEEP_ALIVE_TIMEOUT_MS)).TTL > 0;
    } catch (error) {
      if (is(error, "leaseNotFound")) return false;
      throw error;
    }
  }
}
