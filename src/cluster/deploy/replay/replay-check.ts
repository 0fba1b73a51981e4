import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { ApplyContext } from "../../../machine/state-machine.ts";
import type { Log } from "../../../raft/log.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Evidence, Records } from "../evidence.ts";
import type { FoundEvidence } from "./evidence-file.ts";
import { agree, type EntryId, hasDigest, lastOf, outcomeIn, packOutcome, RecordBuffer } from "./records.ts";
import { replayDifference } from "./replay-difference.ts";
import { replaysSummed, SummedCheck } from "./summed-check.ts";

/*
 * A peer rebuilds its state by replaying the log from its snapshot, and Raft assumes that the replay repeats the first
 * run. A deploy can break that assumption without any error:
 *
 * 1. A deposit of 100 is entry 50. p1 takes a snapshot after it, while p2's last snapshot is that of entry 40.
 * 2. A deploy adds a fee of 1 to a package that `apply` imports, and does not raise `version`.
 * 3. p1 restores 100 from its snapshot. p2 replays entry 50, and has 99.
 *
 * Comparing the peers with each other is not enough, since peers that all replay entry 50 agree on 99. The hash of the
 * code misses packages and the time zone. So each peer compares its replay with the earlier run, and ends if they differ.
 *
 * The evidence is a record of each command's outcome. A later version may answer old commands differently, so those only
 * have to succeed or throw as they did. A peer writes its records before it sends a result or an answer, and otherwise
 * within a second. After a kill, only the former leader may have the last ones. So every peer gets the evidence of all
 * that start with it, and checks itself without waiting for any of them. That is why the evidence is not one sum: the
 * peers replay from different snapshots.
 *
 * A peer's own record of a command decides. Without one, the replay must agree with one of the others' records. These
 * contradict each other only if the peers have differed before, and then no replay could satisfy them all.
 *
 * Invariant: until its replay has passed the last record, a peer takes no snapshot, admits no command, answers no query
 * from a replayed state, and writes no evidence. So after a difference nobody has seen the wrong state, and the previous
 * code can still rebuild the right one from the same snapshot.
 */

/** How long after a command its result is recorded, if no reply depends on it, in milliseconds. */
const RECORD_AFTER_MS = 1_000;

/** What a peer's thread provides for the check. */
export interface EvidenceOptions extends FoundEvidence {
  /** The evidence that the other peers had at the start of the cluster. */
  readonly others: readonly Evidence[];
  /**
   * See `EvidenceWriter.write`. While the peer may not use its directory, an awaited write blocks, and any other
   * returns false.
   */
  readonly write: (records: Records, base: number, isAwaited: boolean) => boolean;
  readonly close: () => void;
}

export interface ReplayCheckOptions extends EvidenceOptions {
  readonly id: string;
  /** A replica that has been started from the store, and has applied nothing. */
  readonly replica: Replica;
  readonly raft: { readonly currentTerm: number; readonly log: Pick<Log, "lastIndex" | "termAt" | "batchesFrom"> };
}

/** Records evidence of what a state machine has computed, and compares the next replay with that evidence. */
export class ReplayCheck {
  readonly #options: ReplayCheckOptions;
  #summed: SummedCheck | undefined;
  /** The last entry that any evidence covers. */
  readonly #lastExpected: number;
  #isPending: boolean;
  /** The last entry of the durable snapshot. */
  #base: number;
  /** The term of the last command, and whether its version mark has a hash. */
  #term = { number: -1, hasHash: false };
  readonly #unwritten = new RecordBuffer();
  /**
   * Whether this peer has served a client, or applied a command of the current term. Until then the start may yet fail
   * on the other peers. This one may have replayed a command that nobody has a record of, and a record of that outcome
   * would bar the return to the previous code.
   */
  #isInService = false;
  /** The environment is missing from the file while all writes so far were awaited; see `EvidenceWriter.write`. */
  #environment: "unneeded" | "missing" | "written" = "unneeded";
  #recordAt = Number.POSITIVE_INFINITY;

  constructor(options: ReplayCheckOptions) {
    const { id, own, others, summed, replica, raft } = options;
    this.#options = options;
    this.#base = replica.lastApplied;
    // If the log cannot be read, the replay reports that.
    if (summed !== undefined && unlessThrown(() => replaysSummed(summed, replica, raft.log))) {
      this.#summed = new SummedCheck(id, replica, summed);
    }
    this.#lastExpected = Math.max(this.#summed?.index ?? 0, own ? lastOf(own) : 0, ...others.map(lastOf));
    this.#isPending = this.#lastExpected > this.#base;
  }

  /**
   * Whether the replay has yet to pass the evidence. Snapshots must wait, since one would make a wrong state permanent.
   * So must new commands, since one of a higher version would bar the return to the previous code.
   */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Whether queries must wait. A state may be wrong long before a result shows it. */
  get holdsQueries(): boolean {
    return this.#isPending && this.#options.replica.lastApplied > this.#base;
  }

  /** When `continue` must be called. */
  get wakeAt(): number {
    return this.#recordAt;
  }

  /**
   * @param digest the `digestOutcome` of the command.
   * @throws RaftError `ERR_MACHINE_MODULE` if the outcome differs from the evidence. The peer must end.
   */
  executed(digest: number, hasThrown: boolean, { index, term, version }: ApplyContext): void {
    const { replica, raft } = this.#options;
    if (term !== this.#term.number) this.#term = { number: term, hasHash: replica.applied.commandCode !== undefined };
    // A mark without a hash is of an earlier build, which has tolerated commands that cannot be repeated exactly.
    if (!this.#term.hasHash) return;
    const counted = version === replica.declaration.version ? digest : undefined;
    this.#summed?.executed(index, hasThrown, counted);
    const entry = { index, term, time: replica.lastTime };
    const outcome = packOutcome(hasThrown, counted);
    const recorded = index <= this.#lastExpected ? this.#compare(entry, outcome, version) : undefined;
    // A write covers consecutive entries, so it repeats the records that lie between new ones.
    if (recorded === undefined || !this.#unwritten.isEmpty) this.#unwritten.add(entry, recorded ?? outcome);
    this.#isInService ||= term === raft.currentTerm;
  }

  /** @throws RaftError `ERR_MACHINE_MODULE` if the replay has differed. The peer must end. */
  applied(index: number): void {
    if (index === this.#summed?.index) {
      this.#summed.compare();
      this.#summed = undefined;
    }
    // Evidence beyond the end of the log is of entries that were lost.
    if (this.#isPending) this.#isPending = index < Math.min(this.#lastExpected, this.#options.raft.log.lastIndex);
  }

  /** Call it when a snapshot is durable. */
  snapshotSaved(index: number, installed: boolean): void {
    this.#base = index;
    if (!installed) return;
    // No client has got these results from this peer, and the next record may be far ahead.
    this.#unwritten.clear();
    this.#recordAt = Number.POSITIVE_INFINITY;
    this.#summed = undefined;
    this.#isPending &&= index < this.#lastExpected;
  }

  /** Records the results. Call it before a client gets a result or an answer, which may depend on any of them. */
  acknowledge(): void {
    if (this.#isPending) return;
    this.#isInService = true;
    if (!this.#unwritten.isEmpty) this.#record(true);
  }

  /** Records the results if that is due. Call it when the applied entries have been saved. */
  continue(now: number): void {
    if (now >= this.#recordAt) this.#record(false);
    if (this.#hasUnwritten) this.#recordAt = Math.min(this.#recordAt, now + RECORD_AFTER_MS);
  }

  /** Records the results at a clean stop, and closes the file. */
  stop(): void {
    if (this.#hasUnwritten) this.#record(false);
    this.#options.close();
  }

  get #hasUnwritten(): boolean {
    return this.#environment === "missing" || (this.#isInService && !this.#isPending && !this.#unwritten.isEmpty);
  }

  /**
   * @param version the version that has accepted the command.
   * @returns this peer's own record of the entry, if it has one.
   */
  #compare(entry: EntryId, outcome: number, version: number): number | undefined {
    const { id, own, others, replica } = this.#options;
    const ownOutcome = own && comparableIn(own, entry, outcome);
    let contradicting: Evidence | undefined;
    for (const evidence of own !== undefined && ownOutcome !== undefined ? [own] : others) {
      const recorded = comparableIn(evidence, entry, outcome);
      if (recorded === undefined) continue;
      if (agree(recorded, outcome)) return ownOutcome;
      contradicting = evidence;
    }
    if (contradicting === undefined) return undefined;
    const replayed = { base: this.#base, index: entry.index, version, environment: contradicting.environment };
    throw replayDifference(id, replayed, replica.declaration.version);
  }

  #record(isAwaited: boolean): void {
    if (!isAwaited || this.#environment === "written") this.#recordAt = Number.POSITIVE_INFINITY;
    if (!this.#options.write(this.#unwritten.records, this.#base, isAwaited)) return;
    this.#unwritten.clear();
    if (this.#environment !== "written") this.#environment = isAwaited ? "missing" : "written";
  }
}

/** The recorded outcome of an entry. What a later version has made of a command does not bind the command's own version. */
function comparableIn(records: Records, entry: EntryId, outcome: number): number | undefined {
  const recorded = outcomeIn(records, entry);
  return recorded !== undefined && (hasDigest(recorded) || !hasDigest(outcome)) ? recorded : undefined;
}
