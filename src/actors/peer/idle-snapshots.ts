import { membersOf } from "../../raft/configurations.ts";
import type { Raft } from "../../raft/raft.ts";

// An idle peer takes a snapshot, so that a kill leaves nothing to replay, and the next start may run other code. All
// bounds on the cost of those snapshots are in this file.

/** A peer is idle this long after its last command, in milliseconds. */
const IDLE_MS = 1_000;
/** A peer starts with a budget of this many snapshots, and never has more. It regains one in each `REGAIN_MS`. */
const BUDGET = 10;
const REGAIN_MS = 60_000;
/** There is none after a larger snapshot. */
const MAX_LAST_BYTES = 1 << 20;
/** The snapshots of all peers, which may share a disk, take at most this part of its free space. */
const DISK_SHARE = 0.5;
/** A store grows by whole value files, so it may need this much more than a snapshot's size. */
const SLACK_BYTES = 4 << 20;

export interface IdleSnapshotsOptions {
  readonly raft: Pick<Raft, "snapshot" | "configuration"> & { readonly log: Pick<Raft["log"], "bytes"> };
  readonly now: () => number;
  /** Measures the free space on the peer's disk. */
  readonly freeBytes: () => number;
}

/** Decides when a peer takes a snapshot only because it is idle. */
export class IdleSnapshots {
  readonly #options: IdleSnapshotsOptions;
  /** The last command, and the last one that `isDue` has seen. */
  #lastCommand = 0;
  #seenCommand = 0;
  /** The last command whose snapshot the disk had no room for. */
  #skippedCommand = 0;
  #idleAt = 0;
  /** When the budget is whole again. */
  #wholeAt = Number.NEGATIVE_INFINITY;

  constructor(options: IdleSnapshotsOptions) {
    this.#options = options;
  }

  /** Call it for each command that the running code has accepted. */
  executed(index: number): void {
    this.#lastCommand = index;
  }

  /**
   * When the next snapshot is due, unless a command comes first. Infinity if none is wanted.
   * @param last the index of the latest snapshot or attempt.
   */
  dueAt(last: number): number {
    const isWanted = this.#lastCommand > Math.max(last, this.#skippedCommand) && this.#lastBytes <= MAX_LAST_BYTES;
    return isWanted ? Math.max(this.#idleAt, this.#wholeAt - (BUDGET - 1) * REGAIN_MS) : Number.POSITIVE_INFINITY;
  }

  /** Call it in each iteration, after applying. A snapshot that is due but does not begin is due again a second later. */
  isDue(last: number): boolean {
    const now = this.#options.now();
    const hasNewCommand = this.#lastCommand > this.#seenCommand;
    if (!hasNewCommand && now < this.dueAt(last)) return false;
    this.#seenCommand = this.#lastCommand;
    this.#idleAt = now + IDLE_MS;
    return !hasNewCommand;
  }

  /**
   * Takes a snapshot that is due from the budget, if the disk has room for the last one and the log together.
   * @returns the size in bytes beyond which it must be abandoned; undefined if it must not begin.
   */
  spend(): number | undefined {
    const { raft, now, freeBytes } = this.#options;
    const roomBytes = (DISK_SHARE * freeBytes()) / membersOf(raft.configuration).length - SLACK_BYTES;
    if (roomBytes < this.#lastBytes + raft.log.bytes) {
      this.#skippedCommand = this.#lastCommand;
      return undefined;
    }
    this.#wholeAt = Math.max(this.#wholeAt, now()) + REGAIN_MS;
    return roomBytes;
  }

  get #lastBytes(): number {
    return this.#options.raft.snapshot?.bytes ?? 0;
  }
}
