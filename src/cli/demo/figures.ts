import { performance } from "node:perf_hooks";
import { median } from "../../base/quantiles.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import { majority } from "../../raft/quorum.ts";
import type { Attempt } from "./attempts.ts";

/** Counts what happens while the demo runs. Times are in milliseconds. */
export class Figures {
  acked = 0;
  unknown = 0;
  refused = 0;
  /** The number of leaders that were elected. */
  elections = 0;
  /** The number of peer threads that died. */
  crashes = 0;
  /** Times from the death of a leader's thread to the next acknowledged command, if a majority has survived. */
  readonly failovers: number[] = [];
  readonly #peers: number;
  readonly #down = new Set<string>();
  #leader: { readonly peer: string; readonly term: number } | undefined;
  #death: { readonly at: number; readonly term: number } | undefined;

  /** @param peers the size of the cluster. */
  constructor(peers: number) {
    this.#peers = peers;
  }

  /** Records the outcome of a client's command. */
  onAttempt(attempt: Attempt): void {
    this[attempt.outcome]++;
    if (attempt.outcome === "acked") this.#onAck(attempt.term);
  }

  onEvent(event: ClusterEvent): void {
    if (event.type === "leader") {
      this.elections++;
      this.#leader = event;
    } else if (event.type === "up") {
      this.#down.delete(event.peer);
    } else if (event.type === "crash") {
      this.crashes++;
      this.#down.add(event.peer);
      if (event.peer === this.#leader?.peer) this.#death = { at: performance.now(), term: this.#leader.term };
      if (this.#peers - this.#down.size < majority(this.#peers)) this.#death = undefined;
    }
  }

  /** The median of `failovers`; undefined if there are none. */
  get medianFailoverMs(): number | undefined {
    return this.failovers.length === 0 ? undefined : median(this.failovers);
  }

  #onAck(term: number): void {
    // Acknowledgements by the dead leader may arrive after its death.
    if (this.#death === undefined || term <= this.#death.term) return;
    this.failovers.push(performance.now() - this.#death.at);
    this.#death = undefined;
  }
}
