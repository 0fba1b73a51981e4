import { mix } from "../../machine/result-hash.ts";
import type { ApplyContext } from "../../machine/state-machine.ts";
import type { Replica } from "./replica.ts";

/*
 * Running peers can come to differ without any change of the code, as when a query sorts a list in place. So each peer
 * reports digests of its results, and the supervisor compares them.
 *
 * A digest covers a range of commands. Ranges end where the log's term or interval of time changes, so the peers agree
 * on them without a message. A peer that starts within a range, or reports one that is still open, names other ends.
 *
 * Invariant: a peer has applied all entries of a range in a row. So ranges with equal ends cover the same commands.
 */

/** The length of a range in the log's time, in milliseconds. */
const RANGE_MS = 100;
/** How long after a command its range is reported, in milliseconds. */
const REPORT_AFTER_MS = 1_000;

/** The digest of a peer's results for the commands from entry `from` to entry `to`. */
export interface ResultRange {
  from: number;
  to: number;
  digest: number;
}

/** Collects the digests of a peer's results, and reports them at most once a second. */
export class ResultRanges {
  readonly #replica: Pick<Replica, "restoredAt">;
  readonly #report: (ranges: readonly ResultRange[]) => void;
  /** What all commands of the open range have in common. */
  #shared = { term: -1, interval: -1, restoredAt: -1 };
  #open: ResultRange = { from: 0, to: 0, digest: 0 };
  #unreported: ResultRange[] = [];
  #reportAt = Number.POSITIVE_INFINITY;

  constructor(replica: Pick<Replica, "restoredAt">, report: (ranges: readonly ResultRange[]) => void) {
    this.#replica = replica;
    this.#report = report;
  }

  /** When `continue` must be called. */
  get wakeAt(): number {
    return this.#reportAt;
  }

  /** Call it for all commands of a term, or for none. @param digest the `digestOutcome` of the command. */
  executed(digest: number, { index, term, time }: Omit<ApplyContext, "version">): void {
    const interval = Math.floor(time / RANGE_MS);
    const { restoredAt } = this.#replica;
    const shared = this.#shared;
    if (term !== shared.term || interval !== shared.interval || restoredAt !== shared.restoredAt) {
      this.#shared = { term, interval, restoredAt };
      this.#open = { from: index, to: index, digest: 0 };
    }
    const range = this.#open;
    range.to = index;
    range.digest = mix(range.digest, digest);
    if (this.#unreported.at(-1) !== range) this.#unreported.push(range);
  }

  /** Reports the ranges if that is due. */
  continue(now: number): void {
    if (now >= this.#reportAt) this.flush();
    if (this.#unreported.length > 0) this.#reportAt = Math.min(this.#reportAt, now + REPORT_AFTER_MS);
  }

  /** Reports the ranges with new results now. */
  flush(): void {
    if (this.#unreported.length > 0) this.#report(this.#unreported.map((range) => ({ ...range })));
    this.#unreported = [];
    this.#reportAt = Number.POSITIVE_INFINITY;
  }
}
