import { mix } from "../../../machine/result-hash.ts";
import type { Log } from "../../../raft/log.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Environment } from "../evidence.ts";
import { replayDifference } from "./replay-difference.ts";

/** The evidence of 0.3.0 and 0.4.0: two sums over the entries after `base` up to `index`. */
export interface SummedEvidence {
  /** The state machine's version. */
  readonly version: number;
  /** The last entry of the peer's snapshot, or 0. */
  readonly base: number;
  readonly index: number;
  /** The term and the timestamp of that entry, which identify the log. */
  readonly term: number;
  readonly time: number;
  /** The digest of the results of that version's commands. */
  readonly results: number;
  /** The digest of the indexes of the commands that threw, of any version. Missing if 0.3.0 has written the evidence. */
  readonly failures?: number;
  readonly environment: Environment;
}

/** Whether a replica that has applied nothing replays the entries of the evidence: from the same snapshot, and in the same log. */
export function replaysSummed(
  { version, failures, base, index, term, time }: SummedEvidence,
  replica: Replica,
  log: Pick<Log, "termAt" | "batchesFrom">,
): boolean {
  const own = replica.declaration.version;
  const isComparable = version === own || (version < own && failures !== undefined);
  if (!isComparable || base !== replica.lastApplied || index <= base) return false;
  return log.termAt(index) === term && log.batchesFrom(index, 1)[0]?.time === time;
}

/** Compares a replay with summed evidence. A sum holds for one snapshot only, so it checks no other peer. */
export class SummedCheck {
  readonly #id: string;
  readonly #replica: Replica;
  readonly #expected: SummedEvidence;
  /** Undefined until a command of the machine's own version is applied. */
  #results: number | undefined;
  #failures = 0;

  /** @param expected must satisfy `replaysSummed`. */
  constructor(id: string, replica: Replica, expected: SummedEvidence) {
    this.#id = id;
    this.#replica = replica;
    this.#expected = expected;
  }

  /** The entry at which the sums are compared. */
  get index(): number {
    return this.#expected.index;
  }

  /** @param digest undefined for a command of an earlier version. */
  executed(index: number, hasThrown: boolean, digest: number | undefined): void {
    if (hasThrown) this.#failures = (this.#failures + mix(mix(0, index), index)) | 0;
    if (digest !== undefined) this.#results = ((this.#results ?? 0) + mix(mix(0, index), digest)) | 0;
  }

  /** Call it when the entry at `index` is applied. @throws RaftError `ERR_MACHINE_MODULE` if the replay has differed. */
  compare(): void {
    const expected = this.#expected;
    const { version } = this.#replica.declaration;
    // A leader may have overwritten the entry since the start, if the other peers had lost it.
    if (this.#replica.lastTime !== expected.time) return;
    const hasOtherFailures = this.#failures !== (expected.failures ?? this.#failures);
    const differs =
      version > expected.version
        ? hasOtherFailures
        : this.#results !== undefined && (hasOtherFailures || this.#results !== expected.results);
    if (differs) throw replayDifference(this.#id, expected, version);
  }
}
