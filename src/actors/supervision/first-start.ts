import type { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import { type ErrorData, type EventData, fromErrorData } from "../shared/protocol.ts";
import type { RestartSettings } from "../shared/settings.ts";

/** How many times a peer may die during the first start if the restart policy sets no limit. */
const MAX_DEATHS = 10;

/**
 * Derives the outcome of a cluster's first start from its events.
 *
 * The restart policy counts crashes within a period, and on a slow machine a peer may die too rarely to reach that
 * limit. This class therefore counts all crashes until the peer is up.
 */
export class FirstStart {
  /** Resolves once a majority is up. Rejects with the error of a failed peer once that has become impossible. */
  readonly settled: Promise<void>;
  readonly #peers: number;
  /**
   * How many times in a row a peer may die before it is up. One more than the restart policy tolerates, so that the
   * policy gets to mark it as failed first.
   */
  readonly #maxDeaths: number;
  readonly #up = new Set<PeerId>();
  readonly #failed = new Map<PeerId, ErrorData>();
  /** How many times each peer has died since it was last up. */
  readonly #deaths = new Map<PeerId, number>();
  #resolve = (): void => {};
  #reject = (_reason: RaftError): void => {};

  constructor(peers: number, restart: RestartSettings | false) {
    this.#peers = peers;
    this.#maxDeaths = restart === false ? 0 : 1 + (Number.isFinite(restart.intensity) ? restart.intensity : MAX_DEATHS);
    this.settled = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  take(event: EventData): void {
    switch (event.type) {
      case "up":
        this.#up.add(event.peer);
        this.#failed.delete(event.peer);
        this.#deaths.delete(event.peer);
        break;
      case "given-up":
      case "disk-full":
        this.#fail(event.peer, event.error);
        break;
      case "wedged":
        this.#fail(event.peer, failure("ERR_WEDGED", `${event.peer} hangs in native code and cannot be terminated`));
        break;
      case "crash":
        this.#die(event.peer, event.error ?? failure("ERR_PEER_DOWN", `${event.peer} crashed`));
        break;
      case "restart":
        if (event.error !== undefined) this.#die(event.peer, event.error);
        break;
      case "down":
        this.#up.delete(event.peer);
        break;
      default:
        return;
    }
    const [reason] = this.#failed.values();
    if (this.#up.size >= majority(this.#peers)) this.#resolve();
    else if (this.#peers - this.#failed.size < majority(this.#peers) && reason !== undefined) {
      this.#reject(fromErrorData(reason));
    }
  }

  #die(peer: PeerId, reason: ErrorData): void {
    this.#up.delete(peer);
    const deaths = (this.#deaths.get(peer) ?? 0) + 1;
    this.#deaths.set(peer, deaths);
    if (deaths <= this.#maxDeaths) return;
    const message = `${peer} died ${deaths} times without coming up. Last error: ${reason.message}`;
    this.#fail(peer, deaths === 1 ? reason : { ...failure("ERR_GIVEN_UP", message), cause: reason });
  }

  #fail(peer: PeerId, reason: ErrorData): void {
    this.#up.delete(peer);
    this.#failed.set(peer, reason);
  }
}

function failure(code: ErrorData["code"], message: string): ErrorData {
  return { code, message, outcome: "unknown" };
}
