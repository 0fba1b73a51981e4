import { RaftError } from "../../base/errors.ts";
import { membersOf } from "../../raft/configurations.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import type { MachineCalls } from "../shared/machine-calls.ts";
import type { Replica } from "./replica.ts";
import { Snapshotter } from "./snapshotter.ts";

/** A snapshot is due when the log since the last one exceeds this size, and this multiple of that snapshot (dissertation 5.1.2). */
const LONG_LOG_BYTES = 64 << 20;
const EXPANSION_FACTOR = 4;

/**
 * A snapshot is not replaced while it is being sent to a follower, unless this multiple of `snapshotEvery` entries has
 * been applied since. The limit keeps the log bounded.
 */
const MAX_POSTPONED = 10;
/** The same for the size of the log, as a multiple of the size at which a snapshot is due. */
const MAX_POSTPONED_SIZE = 3;

/** The dependencies and settings of {@link OwnSnapshots}. */
export interface OwnSnapshotsOptions {
  /** The peer's name. Its position among the voters decides when its snapshots are due. */
  readonly id: PeerId;
  readonly raft: Raft;
  readonly replica: Replica;
  readonly calls: Pick<MachineCalls, "enter" | "leave">;
  /** The number of entries between snapshots. 0: only on request. */
  readonly snapshotEvery: number;
  /** The size of a snapshot's chunks in bytes; see Snapshotter. */
  readonly chunkBytes: number | undefined;
  /** Saves the changes of a durable state machine. Its snapshot is taken from the store. */
  readonly saveState: () => void;
  readonly onFailed: (error: RaftError) => void;
}

/**
 * Returns the index at which the next snapshot is due: at most `every` entries after `last`, and staggered across
 * peers. Peers apply the same entries at the same time, and share CPUs and usually a disk. If all took their snapshots
 * together, no majority could commit at full speed.
 */
export function nextSnapshot(last: number, every: number, position: number, peers: number): number {
  const shift = Math.floor((position * every) / peers);
  return last + every - ((last - shift + every) % every);
}

/** Takes snapshots of a peer's own state (§7), one at a time and in small steps. */
export class OwnSnapshots {
  readonly #options: OwnSnapshotsOptions;
  #snapshotter: Snapshotter | undefined;
  #isRequested = false;
  /** Whether the snapshot in progress was requested. */
  #wasRequested = false;
  /** The index of the last attempt, so that a failed snapshot is not retried at the very next entry. */
  #lastAttempt = 0;
  /** The index of the latest snapshot or attempt, and `Replica.steps` when it was first seen. */
  #latest = { index: 0, steps: 0 };
  /** Caches the log position of that entry, which may have to be read from the store. */
  #measuredFrom = { index: -1, position: 0 };
  /** The last index at which no snapshot was due. None can be until another entry is applied. */
  #undueAt = -1;

  constructor(options: OwnSnapshotsOptions) {
    this.#options = options;
  }

  /** When `continue` must be called. */
  get wakeAt(): number {
    return this.#snapshotter?.wakeAt ?? Number.POSITIVE_INFINITY;
  }

  /** Requests a snapshot, however few entries were applied since the last one. @returns false if there were none. */
  request(): boolean {
    this.#isRequested = this.#hasNewEntries;
    return this.#isRequested;
  }

  /** Begins a snapshot if one is due or requested. */
  begin(now: number): void {
    if (!this.#isRequested && this.#options.replica.lastApplied === this.#undueAt) return;
    const { id, raft, replica, snapshotEvery, chunkBytes, saveState } = this.#options;
    const { lastApplied: index, lastTime: time, version } = replica;
    const last = Math.max(raft.snapshot?.index ?? 0, this.#lastAttempt);
    const members = membersOf(raft.configuration);
    // A new peer is not in the configurations from before it was added.
    const position = Math.max(0, members.indexOf(id));
    if (last !== this.#latest.index) this.#latest = { index: last, steps: replica.steps };
    // Steps bound the work that is repeated after a crash. A durable state machine repeats none.
    const steps = replica.isDurable ? 0 : replica.steps - this.#latest.steps;
    const longBytes = Math.max(LONG_LOG_BYTES, EXPANSION_FACTOR * (raft.snapshot?.bytes ?? 0));
    const bytes = snapshotEvery > 0 ? this.#bytesAppliedSince(last) : 0;
    const stagger = 1 + position / members.length;
    const isDue =
      (raft.needsSnapshot && index > last) ||
      (snapshotEvery > 0 &&
        (index >= nextSnapshot(last, snapshotEvery, position, members.length) ||
          steps >= snapshotEvery * stagger ||
          bytes >= longBytes * stagger));
    if (!isDue) this.#undueAt = index;
    // A snapshot that was completed since the request may cover everything.
    if (this.#isRequested) this.#isRequested = this.#hasNewEntries;
    if (this.#snapshotter !== undefined || !(isDue || this.#isRequested)) return;
    if (raft.isReceivingSnapshot) return;
    const mayWait =
      Math.max(index - last, steps) < MAX_POSTPONED * snapshotEvery && bytes < MAX_POSTPONED_SIZE * longBytes;
    if (mayWait && raft.isSendingSnapshot(now)) return;
    const term = raft.log.termAt(index);
    if (term === undefined) return;
    this.#wasRequested = this.#isRequested;
    this.#isRequested = false;
    this.#lastAttempt = index;
    const head = { index, term, time, configuration: raft.configuration, version };
    this.#attempt(() => {
      saveState();
      this.#snapshotter = new Snapshotter(replica, head, chunkBytes);
    });
  }

  /** Works briefly on the snapshot in progress. */
  continue(now: () => number): void {
    const snapshotter = this.#snapshotter;
    if (snapshotter === undefined) return;
    // The log grows until the snapshot is complete. Once it has grown long, the snapshot must keep pace with it.
    const minBytes = (this.#bytesAppliedSince(snapshotter.index) - LONG_LOG_BYTES) / EXPANSION_FACTOR;
    this.#attempt(() => {
      if (!snapshotter.step(this.#options.raft, now, minBytes)) return;
      // The leader's snapshot has superseded this one, but may never complete. The request must still be met.
      if (!snapshotter.isComplete) this.#isRequested ||= this.#wasRequested;
      this.end();
    });
  }

  /** Call at the end of an iteration that started at `began`, so that the snapshot leaves time for other work. */
  rest(now: () => number, began: number): void {
    if (this.#snapshotter === undefined) return;
    const time = now();
    this.#snapshotter.rest(time, time - began);
  }

  /** Releases the snapshot in progress, complete or not. */
  end(): void {
    this.#snapshotter = undefined;
    this.#options.replica.releaseSnapshot();
  }

  /**
   * The size of the entries that were applied after `index`; 0 while the whole log is short. Other entries do
   * not count: the next snapshot would not remove them, and would be due again at once.
   */
  #bytesAppliedSince(index: number): number {
    const { raft, replica } = this.#options;
    if (raft.log.bytes < LONG_LOG_BYTES) return 0;
    if (index !== this.#measuredFrom.index) this.#measuredFrom = { index, position: raft.log.positionAfter(index) };
    return raft.log.positionAfter(replica.lastApplied) - this.#measuredFrom.position;
  }

  get #hasNewEntries(): boolean {
    const { raft, replica } = this.#options;
    return replica.lastApplied > (raft.snapshot?.index ?? 0);
  }

  /**
   * Runs a step. If the state machine throws, the snapshot fails but the peer continues: it still has the whole log.
   */
  #attempt(step: () => void): void {
    const { calls, onFailed } = this.#options;
    try {
      calls.enter("snapshot", this.#lastAttempt);
      step();
      calls.leave();
    } catch (error) {
      calls.leave();
      if (!(error instanceof RaftError) || error.code !== "ERR_MACHINE_THREW") throw error;
      this.end();
      onFailed(error);
    }
  }
}
