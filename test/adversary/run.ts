import { setTimeout as delay } from "node:timers/promises";
import { RaftError } from "../../src/index.ts";
import type { Cluster, SimulatedCluster } from "../../src/tools/testing/index.ts";
import type { Draw } from "../../src/tools/testing/simulator/draw.ts";

/** What the adversary and the clients share: the cluster, the random choices, and the tasks in the background. */
export class Run {
  readonly cluster: Cluster | SimulatedCluster;
  readonly draw: Draw;
  readonly #tasks = new Set<Promise<unknown>>();
  readonly #failures: unknown[] = [];

  constructor(cluster: Cluster | SimulatedCluster, draw: Draw) {
    this.cluster = cluster;
    this.draw = draw;
  }

  /** The current members. */
  get ids(): string[] {
    return this.cluster.peers.map(({ id }) => id);
  }

  /** Picks from a list that is not empty. */
  pick<Item>(items: readonly Item[]): Item {
    return this.draw.pick(items as [Item]);
  }

  sleep(ms: number): Promise<void> {
    return "clock" in this.cluster ? this.cluster.clock.advance(ms) : delay(ms);
  }

  /** Faults make calls reject with a `RaftError`. Any other error fails the run. */
  readonly tolerate = (error: unknown): void => {
    if (!(error instanceof RaftError)) this.#failures.push(error);
  };

  throwIfFailed(): void {
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  /** Starts a task in the background. */
  spawn(task: () => unknown): void {
    const done = (async () => task())()
      .catch(this.tolerate)
      .finally(() => this.#tasks.delete(done));
    this.#tasks.add(done);
  }

  /** Waits for all tasks. */
  async join(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
    this.throwIfFailed();
  }
}
