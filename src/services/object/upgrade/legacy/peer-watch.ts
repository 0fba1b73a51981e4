import type { Peer } from "../../../../actors/app/peer-handle.ts";
import type { Supervisor } from "../../../../actors/app/supervisor.ts";
import { RaftError } from "../../../../base/errors/errors.ts";
import type { ClusterEvent } from "../../../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../../../raft/message.ts";
import { majority } from "../../../../raft/quorum.ts";
import { delay } from "../../../../timers.ts";
import { HEAD, type Head, type Version } from "../../store/protocol.ts";

const POLL_MS = 5;
/** After this time a request is retried, unless its peers have failed. */
const REQUEST_MS = 250;

/** The old machine answers any query with undefined. */

/**
 * Drives the peers of a cluster without clients to the end of their logs. The work grows with the data, so there is no
 * timeout: each wait ends when its peer fails. Methods throw a peer's error once no majority is left.
 */
export class PeerWatch {
  /** The errors of the peers that have failed. */
  readonly failures = new Map<PeerId, RaftError>();
  readonly #supervisor: Supervisor;
  #hasStopped = false;
  #index = 0;

  /**
   * @param supervisor one that restarts dead peers.
   * @param signal stops the watch.
   */
  constructor(supervisor: Supervisor, signal: AbortSignal) {
    this.#supervisor = supervisor;
    void this.#follow(supervisor.events({ signal }));
  }

  /** Waits until each peer has applied all committed entries, or has failed. */
  async catchUp(): Promise<void> {
    // The event of a peer that failed earlier was missed. Starting it again reports the error again.
    for (const peer of this.#supervisor.peers) peer.start().catch((error) => this.#onFailedStart(peer, error));
    const session = this.#supervisor.session();
    while (this.#index === 0) {
      this.#check();
      this.#index = (await session.read(HEAD, { timeoutMs: REQUEST_MS }).catch(orRetry))?.index ?? 0;
    }
    await this.#onEach(async (peer) => ((await peer.status()).lastApplied >= this.#index ? true : undefined));
  }

  /** After `catchUp`: the version of the object on each peer of the object store. */
  versions(): Promise<Map<PeerId, Version>> {
    const options = { consistency: "local", minIndex: this.#index, timeoutMs: REQUEST_MS } as const;
    return this.#onEach(async (peer) => (await peer.query<Head>(HEAD, options)).version);
  }

  /** After `catchUp`: makes each peer store a snapshot of all those entries. */
  async snapshot(): Promise<void> {
    await this.#onEach(async (peer) => ((await peer.snapshot()) >= this.#index ? true : undefined));
  }

  /** Repeats a step on each peer until it has a result there, or the peer has failed. */
  async #onEach<Result>(step: (peer: Peer) => Promise<Result | undefined>): Promise<Map<PeerId, Result>> {
    const results = new Map<PeerId, Result>();
    const repeat = async (peer: Peer) => {
      for (; !this.failures.has(peer.id); await delay(POLL_MS)) {
        this.#check();
        const result = await step(peer).catch(orRetry);
        if (result !== undefined) return void results.set(peer.id, result);
      }
    };
    await Promise.all(this.#supervisor.peers.map(repeat));
    this.#check();
    return results;
  }

  #check(): void {
    if (this.#hasStopped) throw new RaftError("ERR_STOPPED", "the cluster stopped during its upgrade");
    const errors = [...this.failures.values()];
    // The entry is committed, so the other peers would hang too.
    const stuck = errors.find(({ code }) => code === "ERR_MACHINE_STUCK");
    if (stuck !== undefined) throw stuck;
    const { length } = this.#supervisor.peers;
    if (length - errors.length >= majority(length)) return;
    throw errors.find(({ code }) => code === "ERR_MACHINE_MODULE") ?? errors[0];
  }

  /** A peer that merely crashed is restarted, and `given-up` follows if that does not help. */
  #onFailedStart(peer: Peer, error: RaftError): void {
    if (error.code === "ERR_STORAGE_FULL" || error.code === "ERR_WEDGED") this.failures.set(peer.id, error);
  }

  async #follow(events: AsyncIterable<ClusterEvent>): Promise<void> {
    for await (const event of events) {
      const error = failureIn(event);
      if (error !== undefined && "peer" in event) this.failures.set(event.peer as PeerId, error);
    }
    this.#hasStopped = true;
  }
}

function failureIn(event: ClusterEvent): RaftError | undefined {
  switch (event.type) {
    case "given-up":
    case "disk-full":
    case "snapshot-failed":
      return event.error;
    case "wedged":
      return new RaftError("ERR_WEDGED", `${event.peer} is stuck in native code and cannot be terminated`);
    case "crash":
      return event.error?.code === "ERR_MACHINE_STUCK" ? event.error : undefined;
    default:
      return undefined;
  }
}

/** Any permanent failure is also reported by an event, so a failed request can simply be retried. */
function orRetry(error: unknown): Promise<undefined> {
  if (error instanceof RaftError) return delay(POLL_MS, undefined);
  throw error;
}
