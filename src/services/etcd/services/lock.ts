import type { Claims } from "../member/claims.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { UnaryMethods } from "../transport/call.ts";
import { type Backing, Queue } from "./queue.ts";

/** The Lock service: a client that acquires the lock receives the key that represents it, and unlocks with that key. */
export function lockService(backing: Backing, claims: Claims): UnaryMethods {
  return {
    async Lock(bytes, user, client) {
      const { name, lease } = decode("LockRequest", bytes);
      const { header, place } = await new Queue(backing, name, user, client).acquire(lease, new Uint8Array(), claims);
      return encode("LockResponse", { header, key: place.key });
    },
    async Unlock(bytes, user, client) {
      const { key } = decode("UnlockRequest", bytes);
      return encode("UnlockResponse", { header: await new Queue(backing, "", user, client).leave(key) });
    },
  };
}
