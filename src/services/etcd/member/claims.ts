import type { Session } from "../../../cluster/client/session.ts";
import type { EtcdCommand } from "../machine.ts";
import type { Fields } from "../proto/messages.ts";
import { encode } from "../proto/protobuf.ts";

/** What the calls in progress know about one key of a queue. A place is named by the key's create revision. */
export interface Claim {
  /** The place must be released, unless a call succeeds. */
  owe(place: number): void;
  /** A call has succeeded, and its client holds the place. */
  keep(place: number): void;
}

interface Shared {
  calls: number;
  /** The latest place that may have to be released, or 0. */
  owed: number;
  /** The latest place that a client holds, or 0. */
  kept: number;
  /** Resolves when the latest release is over. */
  released: Promise<unknown>;
}

/**
 * Releases the place of a Lock or Campaign that has failed. A retry with the same lease has the same key, and may arrive
 * at any member before the failed call has ended. So only the last call for a key releases it, and a call that arrives
 * during the release waits for that, and gets a new place.
 */
export class Claims {
  readonly #byKey = new Map<string, Shared>();
  readonly #session: Pick<Session, "propose">;

  /** @param session one that belongs to no member, since a call often fails because its member is partitioned. */
  constructor(session: Pick<Session, "propose">) {
    this.#session = session;
  }

  /** Runs a call for the place with this key. */
  async during<Result>(key: string, call: (claim: Claim) => Promise<Result>): Promise<Result> {
    const shared = this.#byKey.get(key) ?? { calls: 0, owed: 0, kept: 0, released: Promise.resolve() };
    this.#byKey.set(key, shared);
    shared.calls++;
    try {
      await shared.released;
      return await call({
        owe(place) {
          shared.owed = Math.max(shared.owed, place);
        },
        keep(place) {
          shared.kept = Math.max(shared.kept, place);
        },
      });
    } finally {
      void this.#leave(key, shared);
    }
  }

  async #leave(key: string, shared: Shared): Promise<void> {
    if (--shared.calls > 0) return;
    const { owed, kept } = shared;
    shared.owed = 0;
    if (owed > kept) shared.released = this.#release(key, owed);
    await shared.released;
    if (shared.calls === 0 && this.#byKey.get(key) === shared) this.#byKey.delete(key);
  }

  /** Waits through an outage. If the cluster stops first, the place ends with its lease. */
  async #release(key: string, place: number): Promise<void> {
    const command: EtcdCommand = ["Txn", encode("TxnRequest", releaseOf(key, place)), null];
    await this.#session.propose(command, { timeoutMs: Number.POSITIVE_INFINITY }).catch(() => {});
  }
}

/** The transaction that releases a place, and does nothing if the key names a later place. */
export function releaseOf(key: string, place: number): Fields<"TxnRequest"> {
  return { compare: [{ target: "CREATE", key, create_revision: place }], success: [{ request_delete_range: { key } }] };
}
