import { unlessThrown } from "../../../base/errors/thrown.ts";
import { mix } from "../../../machine/result-hash.ts";
import type { ApplyContext } from "../../../machine/state-machine.ts";
import type { Log } from "../../../raft/log.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Evidence } from "./evidence-file.ts";
import { currentEnvironment, failureDifference, replayDifference } from "./replay-difference.ts";

/*
 * A peer rebuilds its state by replaying the log from its snapshot, and Raft assumes that the replay repeats the first
 * run. A deploy can break that assumption without any error:
 *
 * 1. A deposit of 100 is entry 50. p1 takes a snapshot after it, while p2's last snapshot is that of entry 40.
 * 2. A deploy adds a fee of 1 to a package that `apply` imports, and does not raise `version`.
 * 3. p1 restores 100 from its snapshot. p2 replays entry 50, and has 99.
 *
 * Comparing the peers with each other is not enough, since peers that all replay entry 50 agree on 99. The hash of the
 * code misses packages and the time zone. So each peer compares its replay with its own earlier run, and ends if they
 * differ.
 *
 * The evidence is the sum of a digest of each result with its index, from the last snapshot on. Only the commands of the
 * machine's own version count, since a later version may answer old commands differently. But those must succeed or throw
 * as they did, so a second sum covers the indexes of all commands that threw.
 *
 * The evidence is written a second after a command of the machine's own version, at each snapshot, and at a stop. The
 * file is not flushed, so it counts only for the same store and snapshot, and only if its last entry is in the log with
 * the same term and time.
 *
 * Invariant: until the comparison, the peer takes no automatic snapshot and keeps the evidence. So after a difference the
 * previous code can still rebuild the state from the same snapshot, and confirm the result.
 */

/** How long after a command its result is recorded, in milliseconds. */
const RECORD_AFTER_MS = 1_000;

/** What a peer's thread provides for the check. */
export interface EvidenceOptions {
  /** What the peer's last run has left. */
  readonly found: Evidence | undefined;
  readonly write: (evidence: Evidence) => void;
}

export interface ReplayCheckOptions extends EvidenceOptions {
  readonly id: string;
  /** A replica that has been started from the store, and has applied nothing. */
  readonly replica: Replica;
  readonly log: Pick<Log, "lastIndex" | "termAt" | "batchesFrom">;
}

/** The sums of this run up to an entry. The digest of a range of entries is the difference of two sums. */
interface Sums {
  readonly index: number;
  readonly results: number;
  readonly failures: number;
}

/** Records evidence of what a state machine in memory has computed, and compares the next replay with that evidence. */
export class ReplayCheck {
  readonly #options: ReplayCheckOptions;
  /** The evidence that the replay has yet to reach. */
  #expected: Evidence | undefined;
  #results = 0;
  #failures = 0;
  /** The sums at the last entry of the durable snapshot, and of the snapshot in progress. */
  #base: Sums;
  #nextBase = this.#sumsAt(0);
  /** The term of the last command, and whether its version mark has a hash. */
  #term = { number: -1, hasHash: false };
  /** The last command whose result counts. */
  #lastCommand = 0;
  /** The last entry that the evidence on disk covers. */
  #recorded = 0;
  #recordAt = Number.POSITIVE_INFINITY;

  constructor(options: ReplayCheckOptions) {
    const { found, replica } = options;
    this.#options = options;
    this.#base = this.#sumsAt(replica.lastApplied);
    // If the log cannot be read, the replay reports that.
    if (found !== undefined && unlessThrown(() => this.#isReplayed(found))) this.#expected = found;
  }

  /** Whether automatic snapshots must wait, since one would make the state of a wrong replay permanent. */
  get holdsSnapshots(): boolean {
    return this.#expected !== undefined;
  }

  /**
   * Whether a leader must hold new commands until the comparison. One of a higher version would bar the return to the
   * previous code.
   */
  get holdsCommands(): boolean {
    const { replica, log } = this.#options;
    const expected = this.#expected;
    return expected !== undefined && expected.version < replica.declaration.version && expected.index <= log.lastIndex;
  }

  /** When `continue` must be called. */
  get wakeAt(): number {
    return this.#recordAt;
  }

  /** @param digest the `digestOutcome` of the command. */
  executed(digest: number, hasThrown: boolean, { index, term, version }: ApplyContext): void {
    const { replica } = this.#options;
    if (term !== this.#term.number) this.#term = { number: term, hasHash: replica.applied.commandCode !== undefined };
    // A mark without a hash is of an earlier build, which has tolerated commands that cannot be repeated exactly.
    if (!this.#term.hasHash) return;
    if (hasThrown) this.#failures = (this.#failures + mix(mix(0, index), index)) | 0;
    if (version !== replica.declaration.version) return;
    this.#results = (this.#results + mix(mix(0, index), digest)) | 0;
    this.#lastCommand = index;
  }

  /** @throws RaftError `ERR_MACHINE_MODULE` if the replay has differed. The peer must end. */
  applied(index: number): void {
    if (index === this.#expected?.index) this.#compare(this.#expected);
  }

  /** Call it when the state is frozen for a snapshot. */
  snapshotBegun(): void {
    this.#nextBase = this.#sumsAt(this.#options.replica.lastApplied);
  }

  /** Call it when a snapshot is durable. The next replay begins after it, so the evidence on disk is stale. */
  snapshotSaved(index: number, installed: boolean): void {
    if (installed) {
      this.#base = this.#sumsAt(index);
      this.#expected = undefined;
    } else if (index === this.#nextBase.index) this.#base = this.#nextBase;
    if (!this.holdsSnapshots) this.#record();
  }

  /** Records the results if that is due. Call it when the applied entries have been saved. */
  continue(now: number): void {
    if (now >= this.#recordAt) this.#record();
    if (this.#hasUnrecorded) this.#recordAt = Math.min(this.#recordAt, now + RECORD_AFTER_MS);
  }

  /** Records the results at a clean stop. */
  stop(): void {
    if (this.#hasUnrecorded) this.#record();
  }

  #sumsAt(index: number): Sums {
    return { index, results: this.#results, failures: this.#failures };
  }

  get #hasUnrecorded(): boolean {
    return !this.holdsSnapshots && this.#lastCommand > this.#recorded;
  }

  /** Whether this run replays the entries of the evidence: from the same snapshot, and in the same log. */
  #isReplayed({ version, failures, base, index, term, time }: Evidence): boolean {
    const { replica, log } = this.#options;
    const own = replica.declaration.version;
    const isComparable = version === own || (version < own && failures !== undefined);
    if (!isComparable || base !== this.#base.index || index <= base) return false;
    return log.termAt(index) === term && log.batchesFrom(index, 1)[0]?.time === time;
  }

  #compare(expected: Evidence): void {
    const { id, replica } = this.#options;
    const { version } = replica.declaration;
    // A leader may have overwritten the entry since the start, if the other peers had lost it.
    const isSameLog = replica.lastTime === expected.time;
    const hasOtherFailures = this.#failures !== (expected.failures ?? this.#failures);
    if (isSameLog && version > expected.version) {
      if (hasOtherFailures) throw failureDifference(id, expected, version);
    } else if (isSameLog && this.#lastCommand > 0) {
      if (hasOtherFailures || this.#results !== expected.results) throw replayDifference(id, expected);
    }
    this.#expected = undefined;
    // A requested snapshot may have made the evidence on disk stale.
    if (isSameLog && expected.base === this.#base.index) this.#recorded = expected.index;
  }

  #record(): void {
    const { replica, log, write } = this.#options;
    const { lastApplied: index, lastTime: time, declaration } = replica;
    this.#recorded = index;
    this.#recordAt = Number.POSITIVE_INFINITY;
    const entries = { base: this.#base.index, index, term: log.termAt(index) ?? 0, time };
    const results = (this.#results - this.#base.results) | 0;
    const failures = (this.#failures - this.#base.failures) | 0;
    write({ version: declaration.version, ...entries, results, failures, environment: currentEnvironment() });
  }
}
