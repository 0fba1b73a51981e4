import type { Random } from "../../base/random.ts";
import type { PeerId } from "../../raft/message.ts";
import type { FaultTable } from "../transport/faults.ts";

/** What an injected fault does to a request or reply between a client and a peer. */
export type Fate = "blocked" | "lost" | { readonly delayMs: number };

const AT_ONCE: Fate = { delayMs: 0 };

/**
 * The faults between clients and peers. Clients reach peers directly and not over the peers' network, so these faults are applied
 * where calls are sent and replies arrive. `duplicate` and `reorder` do not apply to clients: a copy of a plain command would be a
 * second command.
 */
export class ClientNetwork {
  readonly #faults: FaultTable;
  readonly #random: Random;

  constructor(faults: FaultTable, random: Random) {
    this.#faults = faults;
    this.#random = random;
  }

  /** Whether a fault blocks everything between a client and a peer. */
  isBlocked(client: string | undefined, peer: PeerId): boolean {
    return client !== undefined && this.#faults.clientRule(client, peer)?.blocked === true;
  }

  /** Draws what happens to the next message. @param client the client's name; undefined for a client without faults. */
  fate(client: string | undefined, peer: PeerId): Fate {
    const rule = client === undefined ? undefined : this.#faults.clientRule(client, peer);
    if (rule === undefined) return AT_ONCE;
    if (rule.blocked) return "blocked";
    if (rule.drop !== undefined && this.#random() < rule.drop) return "lost";
    if (rule.delayMs === undefined) return AT_ONCE;
    const [min, max] = rule.delayMs;
    return { delayMs: min + this.#random() * (max - min) };
  }
}
