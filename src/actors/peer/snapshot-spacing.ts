/*
 * A snapshot costs by the size of the state, and saves a restart the replay of the log, which costs by the work of its
 * commands. No count of entries or bytes suits all machines, so a peer measures both in milliseconds.
 *
 * Invariant: a snapshot is due once a replay would take less than a second longer than the last snapshot did. So a
 * restart takes about twice as long as loading the state, whatever the commands cost.
 */

/** That excess is this multiple of the snapshot's duration, within these bounds. */
const EXCESS_FACTOR = 2;
const MIN_EXCESS_MS = 250;
const MAX_EXCESS_MS = 750;
/** Before that, a snapshot is worth taking only if the replay would take this many times as long. */
const CHEAP_FACTOR = 10;
/** A smaller snapshot is always worth taking, so that timing does not decide when a small state is stored. */
const TINY_BYTES = 256 << 10;
/** A snapshot that waits for another peer is overdue at this multiple of the longest replay. */
const OVERDUE_FACTOR = 2;
/** That multiple for a leader whose successor is still encoding. If the state has grown, that takes longer than expected. */
const PATIENT_FACTOR = 4;
/** The share of the store, which is not measured: saving a byte of a snapshot, and reading an entry of the log. */
const BYTE_MS = 2e-6;
const ENTRY_MS = 1e-3;

/** What the last snapshot has cost, and what has been applied since. */
export interface Costs {
  /** The size of that snapshot, and how long the state machine took to write or restore it. */
  readonly storedBytes: number;
  readonly encodedMs: number;
  /** The number of entries since, and how long the state machine took to apply them. */
  readonly entries: number;
  readonly appliedMs: number;
}

/** Whether a snapshot costs so little that it may be taken at every `snapshotEvery` entries. */
export function isCheap(costs: Costs): boolean {
  return isTiny(costs) || replayMs(costs) >= CHEAP_FACTOR * snapshotMs(costs);
}

/** Whether a snapshot is too small for its cost to delay it. */
export function isTiny({ storedBytes }: Costs): boolean {
  return storedBytes < TINY_BYTES;
}

/** Whether a snapshot is due, however few the entries are. */
export function isReplayLong(costs: Costs): boolean {
  return replayMs(costs) >= longestReplayMs(costs);
}

/** Whether a snapshot must no longer wait for another peer. */
export function isReplayOverdue(costs: Costs, awaitsSuccessor: boolean): boolean {
  return replayMs(costs) >= (awaitsSuccessor ? PATIENT_FACTOR : OVERDUE_FACTOR) * longestReplayMs(costs);
}

function longestReplayMs(costs: Costs): number {
  const ms = snapshotMs(costs);
  return ms + Math.max(MIN_EXCESS_MS, Math.min(MAX_EXCESS_MS, EXCESS_FACTOR * ms));
}

function snapshotMs({ encodedMs, storedBytes }: Costs): number {
  return encodedMs + storedBytes * BYTE_MS;
}

function replayMs({ appliedMs, entries }: Costs): number {
  return appliedMs + entries * ENTRY_MS;
}

/** Measures the time that a state machine spends on a snapshot, over all its steps. */
export class SnapshotTimer {
  /** The duration of the last snapshot that was written or restored. */
  lastMs = 0;
  readonly #now: () => number;
  #ms = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  begin(): void {
    this.#ms = 0;
  }

  step(work: () => void): void {
    const began = this.#now();
    work();
    this.#ms += this.#now() - began;
  }

  complete(): void {
    this.lastMs = this.#ms;
  }

  /** Measures a restore, which is a single step. */
  restore(work: () => void): void {
    this.begin();
    this.step(work);
    this.complete();
  }
}
