import { History } from "../../src/tools/testing/index.ts";
import type { Input, Watched } from "./oracle.ts";
import type { Run } from "./run.ts";
import { watchAwhile } from "./watchers.ts";

export const KEYS = ["a", "b", "c"];

/** The ways to call a cluster. `reads` is the share of queries, and `peer` is a random peer for each call. */
const CLIENTS = [
  { name: "plain", via: "cluster", reads: 0.25, consistency: "linearizable" },
  { name: "session", via: "session", reads: 0.25, consistency: "linearizable" },
  { name: "direct", via: "peer", reads: 0.25, consistency: "linearizable" },
  { name: "reader", via: "peer", reads: 1, consistency: "linearizable" },
  { name: "lease", via: "peer", reads: 1, consistency: "lease" },
] as const;

/** Clients that append unique words to a few keys, and read and watch them, until they are stopped. */
export class Clients {
  readonly history = new History<Input, unknown>();
  readonly watches: Watched[] = [];
  /** Whether the gaps between calls are long enough for the cluster to quiesce. */
  isIdle = false;
  readonly #loops: Promise<void>[];
  #isStopped = false;

  constructor(run: Run) {
    this.#loops = CLIENTS.map((client) => this.#loop(run, client).catch(run.tolerate));
    for (const name of ["watcherA", "watcherB"]) this.#loops.push(this.#watchLoop(run, name).catch(run.tolerate));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  /** Most watches are followed by an append at once, which races their start. */
  async #watchLoop(run: Run, name: string): Promise<void> {
    const session = run.cluster.session();
    for (let count = 0; !this.#isStopped; count++) {
      const key = run.pick(KEYS);
      const input: Input = { op: "append", key, value: `${name}${count} ` };
      const append = () => this.history.record(name, input, () => session.propose(input, { timeoutMs: 1_500 }));
      const before = this.history.operations.filter((call) => call.input.key === key).map((call) => ({ ...call }));
      let appending: Promise<unknown> | undefined;
      const values = await watchAwhile(run, key, () => {
        if (run.draw.chance(0.8)) appending = append().catch(run.tolerate);
      });
      this.watches.push({ key, before, values });
      await appending;
      await run.sleep(this.isIdle ? 900 : run.draw.integer(1, 90));
    }
  }

  async #loop(run: Run, { name, via, reads, consistency }: (typeof CLIENTS)[number]): Promise<void> {
    const { cluster, draw } = run;
    const session = cluster.session();
    for (let count = 0; !this.#isStopped; count++) {
      const target = { cluster, session, peer: run.pick(cluster.peers) }[via];
      const key = run.pick(KEYS);
      const timeoutMs = run.pick([30, 200, 800]);
      const input: Input = draw.chance(reads) ? { op: "get", key } : { op: "append", key, value: `${name}${count} ` };
      const call = () =>
        input.op === "get" ? target.query(input, { timeoutMs, consistency }) : target.propose(input, { timeoutMs });
      await this.history.record(name, input, call).catch(run.tolerate);
      await run.sleep(this.isIdle ? 900 : draw.integer(1, 90));
    }
  }
}
