import { NODE_CLOCK } from "../../base/time/clock.ts";
import type { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { Failover } from "./connection/failover.ts";
import { Members } from "./connection/members.ts";
import { KEEP_ALIVE_MS, KEEP_ALIVE_TIMEOUT_MS } from "./host-lease.ts";
import type { EtcdSettings } from "./settings.ts";

/** The interval of checks while a renewal is overdue, in milliseconds. */
const CHECK_MS = 1_000;

export interface LeaseKeeperOptions {
  readonly etcd: EtcdSettings;
  readonly calls: MachineCalls;
  readonly stuckMs: number;
  /** Called with each renewal. */
  readonly onBusy: () => void;
}

/**
 * Renews the lease of a replica from the app's thread, while `snapshot()` blocks the replica's own. It does so for at
 * most `stuckMs` of one call, so a call that nothing will terminate, as with `stuckMs: 0`, still loses the lease.
 */
export class LeaseKeeper {
  readonly #options: LeaseKeeperOptions;
  /** Opened by the first renewal, since most hosts never need one. */
  #connection: Promise<{ readonly members: Members; readonly etcd: Failover }> | undefined;
  /** The `count` of the last call that was found blocking, and when it was first found. */
  #blocking = { count: -1, since: 0 };
  #cancel = () => {};

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
  }

  /** The replica's thread has renewed this lease itself. */
  renewed(lease: bigint): void {
    this.end();
    this.#checkAfter(KEEP_ALIVE_MS + CHECK_MS, lease);
  }

  /** Stops the renewals, and closes their connection. */
  end(): void {
    this.#cancel();
    this.#connection?.then(({ members }) => members.close()).catch(() => {});
    this.#connection = undefined;
  }

  #checkAfter(ms: number, lease: bigint): void {
    this.#cancel = NODE_CLOCK.after(ms, () => {
      this.#checkAfter(CHECK_MS, lease);
      const { calls, stuckMs, onBusy } = this.#options;
      if (calls.current.call !== "snapshot") return;
      const now = NODE_CLOCK.now();
      if (calls.count !== this.#blocking.count) this.#blocking = { count: calls.count, since: now };
      if (now - this.#blocking.since >= stuckMs) return;
      onBusy();
      // The replica reports the failures of etcd when it resumes.
      this.#renew(lease).catch(() => {});
    });
  }

  async #renew(ID: bigint): Promise<void> {
    this.#connection ??= Members.connect(this.#options.etcd).then((members) => ({
      members,
      etcd: new Failover(members, NODE_CLOCK, Math.random()),
    }));
    const connection = this.#connection;
    const { etcd } = await connection;
    await etcd.call("LeaseKeepAlive", { ID }, KEEP_ALIVE_TIMEOUT_MS).catch(() => {
      if (this.#connection === connection) etcd.nextMember();
    });
  }
}
