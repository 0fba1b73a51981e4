import type { Replica } from "../../cluster/replica/replica.ts";
import { EMPTY_SAVE } from "../../raft/effects.ts";
import type { MachineChange, PeerStore } from "../../storage/store.ts";
import type { WriteBackSchedule } from "./write-back-schedule.ts";

export interface WriteBacksOptions {
  readonly replica: Replica;
  readonly store: PeerStore;
  readonly schedule: WriteBackSchedule;
  readonly now: () => number;
  /** Sends the accumulated replies. */
  readonly flushReplies: () => void;
}

/** A write-back that has begun. */
interface Prepared {
  readonly change: MachineChange | undefined;
  /** The store's remaining steps before the write. */
  readonly steps: Iterator<void> | undefined;
  /** The durations of the steps so far. */
  readonly stepsMs: readonly number[];
}

/**
 * Writes the dirty changes of a durable state machine to the store. Each step of a write-back has a loop iteration of its
 * own, so that messages and heartbeats are handled in between.
 */
export class WriteBacks {
  readonly #options: WriteBacksOptions;
  #isBusy = false;
  #prepared: Prepared | undefined;

  constructor(options: WriteBacksOptions) {
    this.#options = options;
  }

  /** Whether the last iteration has left a step for the next one. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Whether a write-back has begun. Nothing may be applied until it is complete. */
  get isInProgress(): boolean {
    return this.#prepared !== undefined;
  }

  /** Whether the changes must be written back before more are added. */
  get isFull(): boolean {
    const { schedule, replica } = this.#options;
    return schedule.isFull(replica.dirtyBytes ?? 0);
  }

  /** When `continue` must be called next. */
  get wakeAt(): number {
    return this.#options.schedule.wakeAt;
  }

  /** Takes the next step of a write-back that is due or in progress. Call it once in each iteration. */
  continue(): void {
    const { replica, schedule, now, flushReplies } = this.#options;
    this.#isBusy = false;
    if (replica.dirtyBytes === undefined) return;
    if (replica.hasUnstoredMigration) {
      this.flush();
      return;
    }
    // Clients can proceed while this peer writes.
    flushReplies();
    replica.settle();
    if (this.#prepared?.steps !== undefined) this.#prepare();
    else if (this.#prepared !== undefined) this.flush();
    else if (schedule.isDue(replica.dirtyBytes, now())) {
      this.#isBusy = replica.prepareChange();
      if (!this.#isBusy && schedule.tryLock(now())) this.#prepare();
    }
  }

  /** Writes back the changes now, if there are any. */
  flush(): void {
    const { replica, store, schedule, now } = this.#options;
    if (replica.dirtyBytes === undefined) return;
    const began = now();
    const { change, stepsMs } = this.#prepared ?? { change: replica.change(), stepsMs: [] };
    // All changes are encoded now, and count in full.
    const bytes = replica.dirtyBytes;
    this.#prepared = undefined;
    store.save(EMPTY_SAVE, change);
    schedule.writtenBack(bytes, ...stepsMs, now() - began);
    replica.writtenBack();
  }

  /** A snapshot has replaced the state, and with it the changes. */
  clear(): void {
    this.#options.schedule.clear();
  }

  #prepare(): void {
    const { replica, store, now } = this.#options;
    const began = now();
    const change = this.#prepared?.change ?? replica.change();
    const steps = this.#prepared?.steps ?? (change && store.machine.prepare?.(change));
    const isLast = steps?.next().done;
    const stepsMs = [...(this.#prepared?.stepsMs ?? []), now() - began];
    this.#prepared = { change, steps: isLast ? undefined : steps, stepsMs };
    this.#isBusy = true;
  }
}
