import { equalBytes } from "../../../base/bytes/bytes.ts";
import { EtcdError } from "../errors.ts";
import { type Claims, releaseOf } from "../member/claims.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { KeyRange } from "../store/key-index.ts";
import { Client, type Method, type UnaryMethod, whole } from "../transport/call.ts";

/** The TTL of the lease granted to a client that supplies none, in seconds. As in etcd, it is never renewed. */
const DEFAULT_TTL = 60;

/** The etcd methods through which a queue reads and changes keys. */
export interface Backing {
  readonly Range: UnaryMethod;
  readonly DeleteRange: UnaryMethod;
  readonly Txn: UnaryMethod;
  readonly LeaseGrant: UnaryMethod;
  readonly Watch: Method;
}

/** A client's place in a queue: a dedicated key, attached to the client's lease. */
export interface QueueKey {
  readonly key: string;
  /** The create revision of the key. */
  readonly rev: number;
  readonly lease: bigint;
}

/**
 * The basis of locks and elections: each client puts a key under a common name, and the one with the oldest key holds
 * the lock, or leads. Keys are named as in etcd's Go client, so clients that implement the recipe themselves share the
 * same queue.
 */
export class Queue {
  readonly #backing: Backing;
  readonly #user: string;
  readonly #client: Client;
  readonly #keys: KeyRange;

  constructor(backing: Backing, name: string, user: string, client: Client) {
    this.#backing = backing;
    this.#user = user;
    this.#client = client;
    // "0" follows "/".
    this.#keys = { key: `${name}/`, range_end: `${name}0` };
  }

  /**
   * Joins the end of the queue, or finds the place that this lease already has, and waits until that is at the front.
   * @param lease 0n to grant a new one.
   * @throws EtcdError if the lease ends or the client disconnects. The place is then released, unless it was at the front
   * before the call, or another call with this lease still waits or has succeeded.
   */
  async acquire(lease: bigint, value: Uint8Array, claims: Claims) {
    const ID = lease === 0n ? await this.#grant() : lease;
    // As Go formats a signed 64-bit integer.
    const key = this.#keys.key + BigInt.asIntN(64, ID).toString(16);
    return claims.during(key, async (claim) => {
      const { place, isNew } = await this.#join(key, ID, value);
      const owe = () => claim.owe(place.rev);
      if (isNew) owe();
      const header = await this.#waitForFront(place, owe);
      if (this.#client.isGone) throw gone();
      claim.keep(place.rev);
      return { header, place };
    });
  }

  async #join(key: string, lease: bigint, value: Uint8Array): Promise<{ place: QueueKey; isNew: boolean }> {
    const { header, succeeded, responses } = await this.#txn({
      compare: [{ target: "CREATE", key, create_revision: 0 }],
      success: [{ request_put: { key, value, lease } }],
      failure: [{ request_range: { key } }],
    });
    if (succeeded) return { place: { key, rev: header?.revision ?? 0, lease }, isNew: true };
    const found = responses[0]?.response_range?.kvs[0];
    const place = { key, rev: found?.create_revision ?? 0, lease };
    if (found !== undefined && !equalBytes(found.value, value)) await this.put(place, value);
    return { place, isNew: false };
  }

  /** @param onBehind called whenever another place is seen ahead. */
  async #waitForFront({ key, rev }: QueueKey, onBehind: () => void): Promise<Message<"ResponseHeader"> | undefined> {
    for (;;) {
      // The answer decides whether the place is released, so the client's departure must not cancel this read.
      const reader = new Client();
      const ahead = { ...this.#keys, ...LAST, max_create_revision: rev - 1 };
      const before = await this.#range(ahead, reader).finally(() => reader.leave());
      const [last] = before.kvs;
      if (last === undefined) break;
      onBehind();
      await this.next({ key: last.key, range_end: "" }, (before.header?.revision ?? 0) + 1, "NOPUT");
    }
    const { header, kvs } = await this.#range({ key });
    if (kvs[0]?.create_revision === rev) return header;
    throw new EtcdError("NOT_FOUND", "the lease ended before this client reached the front of the queue");
  }

  /** Releases a place. */
  async leave(key: string): Promise<Message<"ResponseHeader"> | undefined> {
    const bytes = await this.#backing.DeleteRange(encode("DeleteRangeRequest", { key }), this.#user, this.#client);
    return decode("DeleteRangeResponse", await whole(bytes)).header;
  }

  /** Changes the value of a place, which must still exist. @returns the header; undefined when it does not. */
  async put({ key, rev, lease }: QueueKey, value: Uint8Array): Promise<Message<"ResponseHeader"> | undefined> {
    const compare = [{ target: "CREATE", key, create_revision: rev } as const];
    const { header, succeeded } = await this.#txn({ compare, success: [{ request_put: { key, value, lease } }] });
    return succeeded ? header : undefined;
  }

  /** Releases a place, if it still exists. */
  async resign({ key, rev }: QueueKey): Promise<Message<"ResponseHeader"> | undefined> {
    return (await this.#txn(releaseOf(key, rev))).header;
  }

  /** The oldest place, if there is any. */
  async first(): Promise<Message<"RangeResponse">> {
    return this.#range({ ...this.#keys, sort_target: "CREATE", sort_order: "ASCEND", limit: 1 });
  }

  /** Waits for the next put under the name. */
  nextPlace(revision: number): Promise<Message<"Event"> | undefined> {
    return this.next(this.#keys, revision, "NODELETE");
  }

  async #txn(request: Fields<"TxnRequest">): Promise<Message<"TxnResponse">> {
    const bytes = await this.#backing.Txn(encode("TxnRequest", request), this.#user, this.#client);
    return decode("TxnResponse", await whole(bytes));
  }

  /**
   * Waits for the next change to `keys`.
   * @returns undefined if it was compacted.
   * @throws EtcdError if the client disconnects.
   */
  next(keys: KeyRange, start_revision: number, filter?: "NOPUT" | "NODELETE"): Promise<Message<"Event"> | undefined> {
    const { signal } = this.#client;
    return new Promise((resolve, reject) => {
      const close = () => {
        signal.removeEventListener("abort", onGone);
        receiver.onClose?.();
      };
      const end = (error: unknown) => {
        close();
        reject(error);
      };
      const onGone = () => end(gone());
      const take = (bytes: Uint8Array) => {
        const { events, canceled, cancel_reason } = decode("WatchResponse", bytes);
        if (cancel_reason !== "") end(new EtcdError("PERMISSION_DENIED", cancel_reason));
        if (events.length === 0 && !canceled) return;
        close();
        resolve(events[0]);
      };
      let taken = Promise.resolve();
      const receiver = this.#backing.Watch({
        headers: {},
        commonName: this.#user,
        isCongested: false,
        drained: async () => {},
        send(message) {
          taken = taken.then(() => whole(message).then(take, end));
        },
        end,
      });
      signal.addEventListener("abort", onGone);
      if (signal.aborted) onGone();
      // Only the first event matters, and fragmentation bounds the size of its response.
      const create_request = { ...keys, start_revision, filters: filter === undefined ? [] : [filter], fragment: true };
      receiver.onMessage(encode("WatchRequest", { create_request }));
    });
  }

  async #range(request: Fields<"RangeRequest">, client = this.#client): Promise<Message<"RangeResponse">> {
    const bytes = await this.#backing.Range(encode("RangeRequest", request), this.#user, client);
    return decode("RangeResponse", await whole(bytes));
  }

  async #grant(): Promise<bigint> {
    const request = encode("LeaseGrantRequest", { TTL: DEFAULT_TTL });
    return decode("LeaseGrantResponse", await whole(await this.#backing.LeaseGrant(request, this.#user, this.#client)))
      .ID;
  }
}

const LAST = { sort_target: "CREATE", sort_order: "DESCEND", limit: 1, keys_only: true } as const;

function gone(): EtcdError {
  return new EtcdError("CANCELLED", "the client has disconnected");
}
