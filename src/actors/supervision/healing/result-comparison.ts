import { errorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { ResultRange } from "../../../cluster/replica/result-ranges.ts";
import type { PeerId } from "../../../raft/message.ts";

/** How many ranges are kept for peers that lag. Under steady load, that is more than a minute of the log. */
const MAX_RANGES = 1_024;

/** Compares the results that the running peers report; see result-ranges.ts. It stops no peer, since any may be right. */
export class ResultComparison {
  readonly #emit: (event: EventData) => void;
  /** Each peer's digest of each recent range, oldest first. */
  readonly #ranges = new Map<string, Map<PeerId, number>>();
  /** The pairs of peers that have differed. Each is reported once. */
  readonly #reported = new Set<string>();

  constructor(emit: (event: EventData) => void) {
    this.#emit = emit;
  }

  take(peer: PeerId, ranges: readonly ResultRange[]): void {
    for (const { from, to, digest } of ranges) {
      const entries = from === to ? `entry ${from}` : `the entries ${from} to ${to}`;
      const digests = this.#ranges.getOrInsertComputed(entries, () => new Map()).set(peer, digest);
      for (const [other, theirs] of digests) if (theirs !== digest) this.#report(peer, other, entries);
    }
    const excess = Math.max(0, this.#ranges.size - MAX_RANGES);
    for (const entries of this.#ranges.keys().take(excess)) this.#ranges.delete(entries);
  }

  #report(peer: PeerId, other: PeerId, entries: string): void {
    const pair = [peer, other].sort().join(" and ");
    if (this.#reported.has(pair)) return;
    this.#reported.add(pair);
    const message =
      `${pair} have got different results for ${entries}. A query changes the state, or apply is not deterministic, ` +
      "or snapshot and restore lose a part of the state";
    const error = errorData(new RaftError("ERR_DIVERGED", message), "ERR_DIVERGED");
    this.#emit({ type: "results-differ", peer, other, error });
  }
}
