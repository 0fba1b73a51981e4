import { nextIteration } from "../../../timers.ts";
import { Semaphore } from "../semaphore.ts";
import type { Client } from "../transport/call.ts";

/** How many listings a member builds at a time. */
const MAX_ACTIVE = 4;

/**
 * Admission control for responses that grow with the data and are built in one piece. Without it, a client that sends many small requests and
 * reads nothing would have all the responses in memory at once.
 */
export class Listings {
  readonly #slots = new Semaphore(MAX_ACTIVE);

  /**
   * Calls `build` when a slot is free and the client is reading. @throws EtcdError if the client has disconnected by
   * then.
   */
  async build(client: Client, build: () => Promise<Uint8Array>): Promise<Uint8Array> {
    for (;;) {
      await client.drained();
      const built = await this.#slots.run(client.signal, async () => {
        // Earlier responses may have congested the connection meanwhile. Waiting for it in the slot would hold up other clients.
        return (await Promise.race([client.drained().then(() => true), nextIteration(false)])) ? build() : undefined;
      });
      if (built !== undefined) return built;
    }
  }
}
