import { isEqual } from "../../base/is-equal.ts";
import type { AppliedEntry } from "../../cluster/monitoring/trace.ts";
import type { PeerId } from "../../raft/message.ts";
import { AppliedResults } from "./applied-results.ts";
import { inspectShort } from "./inspect-short.ts";
import { LabError } from "./lab-error.ts";

/** An applied entry, with the first peer that reported it. */
interface Known extends Omit<AppliedEntry, "outcome"> {
  readonly peer: PeerId;
}

/** A peer's progress in applying the log. */
interface Reached {
  /** The latest incarnation that has reported entries; 0 if none has. */
  incarnation: number;
  /** The last entry that this incarnation has applied. */
  lastApplied: number;
  /** The last entry that any incarnation has applied. It was committed, so a restart does not undo it. */
  highest: number;
  /** The last entries of the snapshots that the peer has installed from a leader. */
  readonly installed: Set<number>;
}

/** Entries that a peer has skipped. Only a snapshot can justify this. */
interface Gap {
  readonly peer: PeerId;
  readonly incarnation: number;
  readonly expected: number;
  /** The entry that it applied instead of `expected`. */
  readonly index: number;
  /** Whether it is the first entry of an incarnation. */
  readonly isRestart: boolean;
}

/**
 * The log that the peers of a cluster have applied, as they report it. It checks three properties:
 * - State Machine Safety (Figure 3): no two peers, and no two incarnations of a peer, apply different entries at the
 *   same index.
 * - Each incarnation applies entries in order, without gaps, from the first one or from the one after a snapshot. It
 *   may begin with a snapshot of an earlier incarnation, and later install snapshots from a leader.
 * - A command has the same outcome wherever it is applied, if the peers report outcomes.
 */
export class AppliedLog {
  readonly #entries = new Map<number, Known>();
  readonly #reached = new Map<PeerId, Reached>();
  #gaps: Gap[] = [];
  /** The lowest index reported. Earlier entries may have been applied before reporting began. */
  #begin = Number.POSITIVE_INFINITY;
  #commands = 0;
  #results: AppliedResults | undefined;

  constructor(comparesResults = true) {
    this.#results = comparesResults ? new AppliedResults() : undefined;
  }

  /** How many commands were applied, each counted once. */
  get commands(): number {
    return this.#commands;
  }

  /** The highest index that any peer has applied. 0 if none has. */
  get lastIndex(): number {
    return Math.max(0, ...Array.from(this.#reached.values(), ({ highest }) => highest));
  }

  /**
   * Adds the entries that a peer applied in one step.
   * @throws LabError if an entry or its outcome differs from an earlier one at its index, or if the peer applies it
   * twice.
   */
  take(peer: PeerId, incarnation: number, entries: readonly AppliedEntry[]): void {
    for (const { outcome, ...entry } of entries) {
      this.#checkOrder(peer, incarnation, entry.index);
      const known = this.#entries.get(entry.index);
      if (known === undefined) {
        this.#entries.set(entry.index, { ...entry, peer });
        this.#begin = Math.min(this.#begin, entry.index);
        if (entry.kind === "command") this.#commands++;
      } else if (!isSameEntry(known, entry)) {
        throw new LabError(
          `State Machine Safety is violated at index ${entry.index}: ${peer} applied ${describe(entry)}, and ` +
            `${known.peer} applied ${describe(known)} there.`,
        );
      }
      if (outcome !== undefined) this.#results?.take(entry, { peer, outcome });
    }
  }

  /** See `AppliedResults.changeCode`. */
  changeCode(): void {
    this.#results?.changeCode();
  }

  /** From now on, results are not compared with those that were reported so far. */
  forgetResults(): void {
    this.#results &&= new AppliedResults();
  }

  /** Records that a peer has installed a snapshot, which counts as applying all entries up to `index`. */
  installed(peer: PeerId, index: number): void {
    const reached = this.#peer(peer);
    reached.installed.add(index);
    reached.highest = Math.max(reached.highest, index);
  }

  /**
   * Describes the first gap that no snapshot explains yet, or returns undefined. The event that explains a gap may
   * arrive after the gap is reported.
   */
  unexplained(): string | undefined {
    this.#gaps = this.#gaps.filter((gap) => !this.#explains(gap));
    const gap = this.#gaps[0];
    return gap === undefined ? undefined : outOfOrder(gap);
  }

  /** The entry at `index`, if any peer has applied it. */
  at(index: number): AppliedEntry | undefined {
    return this.#entries.get(index);
  }

  /** The peers that have applied the entry at `index`, in any incarnation. */
  peersAt(index: number): readonly PeerId[] {
    if (!this.#entries.has(index)) return [];
    return [...this.#reached].filter(([, { highest }]) => highest >= index).map(([peer]) => peer);
  }

  /** The peers that have applied a command equal to this one, at any index. */
  peersThatApplied(command: unknown): readonly PeerId[] {
    const peers = new Set<PeerId>();
    const wanted = asApplied(command);
    for (const { index, kind, command: applied } of this.#entries.values()) {
      if (kind !== "command" || !isEqual(applied, wanted)) continue;
      for (const peer of this.peersAt(index)) peers.add(peer);
    }
    return [...peers];
  }

  /**
   * Checks that an entry is the next one for its peer. Only a peer's first incarnation may have an unreported prefix.
   */
  #checkOrder(peer: PeerId, incarnation: number, index: number): void {
    const reached = this.#peer(peer);
    // The last reports of a thread that was killed may arrive after the first ones of its successor.
    if (incarnation < reached.incarnation) return;
    const isRestart = incarnation > reached.incarnation;
    const expected = isRestart ? 1 : reached.lastApplied + 1;
    const gap = { peer, incarnation, expected, index, isRestart };
    if (index < expected) throw new LabError(outOfOrder(gap));
    if (index > expected && reached.incarnation > 0) this.#gaps.push(gap);
    reached.incarnation = incarnation;
    reached.lastApplied = index;
    reached.highest = Math.max(reached.highest, index);
  }

  /**
   * Whether a snapshot explains a gap. At a restart any entry that some peer has applied may be the last one of the
   * snapshot: a thread may be killed after it has saved a snapshot and before it reports it.
   */
  #explains({ peer, index, isRestart }: Gap): boolean {
    if (!isRestart) return this.#peer(peer).installed.has(index - 1);
    return this.#entries.has(index - 1) || index <= this.#begin;
  }

  #peer(peer: PeerId): Reached {
    const fresh = () => ({ incarnation: 0, lastApplied: 0, highest: 0, installed: new Set<number>() });
    return this.#reached.getOrInsertComputed(peer, fresh);
  }
}

/**
 * Copies a command so that it can be compared with a reported one. Reports come from worker threads, so their objects
 * belong to Node's main realm, whereas a test runner may use another.
 */
export function asApplied(command: unknown): unknown {
  return structuredClone(command);
}

function outOfOrder({ peer, incarnation, expected, index }: Gap): string {
  return `${peer}, incarnation ${incarnation}, applied the entry at index ${index} out of order; ${expected} was next.`;
}

function isSameEntry(one: AppliedEntry, other: AppliedEntry): boolean {
  return one.term === other.term && one.kind === other.kind && isEqual(one.command, other.command);
}

function describe({ kind, term, command }: AppliedEntry): string {
  return kind === "command" ? `the command ${inspectShort(command)} of term ${term}` : `a ${kind} of term ${term}`;
}
