import type { Clock } from "./clock.ts";
import { type Insistent, is, isRefusal } from "./etcd.ts";

/** How long a host counts as up after it was last heard of, in seconds. */
const TTL_SECONDS = 10;
const KEEP_ALIVE_MS = 3_000;

/**
 * Keeps a lease in etcd as long as this host is up.
 *
 * If the lease expires, because the process stood still, the host gets another one. What was kept under the old lease is
 * lost, so each use of it must name its `create_revision`.
 */
export class Membership {
  readonly #requests: Insistent;
  readonly #clock: Clock;
  readonly #onTick: (isNew: boolean) => void;
  #lease: bigint | undefined;
  #isOver = false;

  /** @param onTick called every few seconds, with whether there is a new lease. */
  constructor(requests: Insistent, clock: Clock, onTick: (isNew: boolean) => void) {
    this.#requests = requests;
    this.#clock = clock;
    this.#onTick = onTick;
  }

  /** The present lease. There is none while etcd is too full to grant one; the host then reads the log without. */
  get lease(): bigint | undefined {
    return this.#lease;
  }

  /** @throws EtcdError */
  async begin(): Promise<void> {
    await this.#grant();
    void this.#keep();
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
      await this.#clock.delay(KEEP_ALIVE_MS);
      if (this.#isOver) return;
      const ID = this.#lease;
      try {
        const isAlive = ID !== undefined && (await this.#requests.etcd.call("LeaseKeepAlive", { ID })).TTL > 0;
        if (!isAlive && !this.#isOver) await this.#grant();
      } catch (error) {
        // The next attempt may reach another member. Refusals, such as of a lost permission, end the host's other requests.
        if (!isRefusal(error)) this.#requests.etcd.moveOn();
      }
      if (!this.#isOver) this.#onTick(this.#lease !== ID);
    }
  }
}
