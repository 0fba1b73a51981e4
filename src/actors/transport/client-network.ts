import { RaftError, type Warn } from "../../base/errors/errors.ts";
import type { Random } from "../../base/random.ts";
import type { PeerId } from "../../raft/message.ts";
import { type CheckedRule, DRAWN_RULES, type FaultTable, REORDER_MS } from "./faults.ts";

/**
 * The faults between clients and peers. Clients reach peers directly and not over the peers' network, so these faults are applied
 * where calls are sent and replies arrive. Only requests are duplicated, since a client ignores a second reply.
 */
export class ClientNetwork {
  readonly #faults: FaultTable;
  readonly #random: Random;
  #hasWarned = false;

  constructor(faults: FaultTable, random: Random) {
    this.#faults = faults;
    this.#random = random;
  }

  /** Whether a fault blocks everything between a client and a peer. */
  isBlocked(client: string | undefined, peer: PeerId): boolean {
    return client !== undefined && this.#faults.clientRule(client, peer)?.blocked === true;
  }

  /**
   * Draws the delay of the next message in milliseconds; undefined if it is lost.
   * @param client the client's name; undefined for a client without faults.
   */
  delay(client: string | undefined, peer: PeerId): number | undefined {
    const rule = client === undefined ? undefined : this.#faults.clientRule(client, peer);
    if (rule === undefined) return 0;
    if (rule.blocked || (rule.drop !== undefined && this.#random() < rule.drop)) return undefined;
    return this.#drawDelay(rule);
  }

  /**
   * Draws the delay of a second copy of a request, in milliseconds; undefined if there is none.
   * @param isIdempotent false for a plain command, whose copy would be a second command. `warn` is told of the first.
   */
  delayOfCopy(client: string, peer: PeerId, isIdempotent: boolean, warn: Warn): number | undefined {
    const rule = this.#faults.clientRule(client, peer);
    if (!rule?.duplicate) return undefined;
    if (isIdempotent) return this.#random() < rule.duplicate ? this.#drawDelay(rule) : undefined;
    if (this.#hasWarned || DRAWN_RULES.has(rule)) return undefined;
    this.#hasWarned = true;
    const message =
      `faults.client: duplicate: ${rule.duplicate} does not apply to a plain propose of ${JSON.stringify(client)}, ` +
      "which is applied at most once. To duplicate commands, propose them in a session with that client's name.";
    warn(new RaftError("ERR_INVALID_OPTION", message));
    return undefined;
  }

  #drawDelay({ delayMs, reorder }: CheckedRule): number {
    const ms = delayMs === undefined ? 0 : this.#between(delayMs);
    return reorder && this.#random() < reorder ? ms + this.#between(REORDER_MS) : ms;
  }

  #between([min, max]: readonly [number, number]): number {
    return min + this.#random() * (max - min);
  }
}
