import { nextTurn } from "../../timers.ts";
import { refusal } from "../errors.ts";
import type { Client } from "../transport/call.ts";

/** How many listings a member builds at a time. */
const MAX_ACTIVE = 4;

/**
 * Admission control for responses that grow with the data and are built in one piece. Without it, a client that sends many small requests and
 * reads nothing would have all the responses in memory at once.
 */
export class Listings {
  #active = 0;
  /** In the order of their arrival. */
  readonly #waiting = new Set<() => void>();

  /** Calls `build` when a slot is free and the client is reading. @throws EtcdError when the client has gone by then. */
  async build(client: Client, build: () => Promise<Uint8Array>): Promise<Uint8Array> {
    for (;;) {
      await client.drained();
      await this.#acquire();
      try {
        if (client.isGone) throw refusal("canceled");
        // Earlier responses may have congested the connection meanwhile. Waiting for it in the slot would hold up other clients.
        if (await Promise.race([client.drained().then(() => true), nextTurn(false)])) return await build();
      } finally {
        this.#release();
      }
    }
  }

  async #acquire(): Promise<void> {
    if (this.#active < MAX_ACTIVE) this.#active++;
    else await new Promise<void>((resolve) => this.#waiting.add(resolve));
  }

  #release(): void {
    const [next] = this.#waiting;
    if (next === undefined) this.#active--;
    else {
      this.#waiting.delete(next);
      next();
    }
  }
}
