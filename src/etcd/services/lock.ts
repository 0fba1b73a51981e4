import { decode, encode } from "../proto/protobuf.ts";
import type { UnaryMethods } from "../transport/call.ts";
import { type Backing, Queue } from "./queue.ts";

/** The Lock service: a client that acquires the lock receives the key that represents it, and unlocks with that key. */
export function lockService(backing: Backing): UnaryMethods {
  return {
    async Lock(bytes, user, client) {
      const { name, lease } = decode("LockRequest", bytes);
      const queue = new Queue(backing, name, user, client);
      const place = await queue.join(lease, new Uint8Array());
      return encode("LockResponse", { header: await queue.waitForFront(place), key: place.key });
    },
    async Unlock(bytes, user, client) {
      const { key } = decode("UnlockRequest", bytes);
      return encode("UnlockResponse", { header: await new Queue(backing, "", user, client).leave(key) });
    },
  };
}
