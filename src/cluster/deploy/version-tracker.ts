import {
  lastCommandIn,
  type MarkInForce,
  markIn,
  markInForce,
  readSecret,
  readVersionMark,
} from "../../machine/release/versions.ts";
import type { Batch, ByteRange } from "../../raft/entry.ts";

/** The log that a replica is about to apply. */
export interface LogAhead {
  /**
   * The committed batches from the one that contains entry `index` on. They must reach at least to the first mark of the
   * running code, if the log has one.
   */
  from(index: number): Iterable<Batch>;
  /** The version of unrecorded commands that no mark follows. */
  readonly assumed: number;
}

/**
 * Follows the version marks of the log while it is applied; see machine/release/versions.ts.
 *
 * Invariant: what it returns depends only on the committed log, so it is the same on every replica.
 */
export class VersionTracker {
  readonly #log: LogAhead;
  #inForce: number | undefined;
  #code: string | undefined;
  #secret: string | undefined;
  /** The next mark after unrecorded commands. Searching for it reads all of them, so it is done once. */
  #nextMark = { index: 0, previous: 0 };

  constructor(log: LogAhead) {
    this.#log = log;
  }

  /** Describes the commands after the last applied entry. A version that was not recorded is missing until it is needed. */
  get inForce(): MarkInForce {
    return markInForce({ commandVersion: this.#inForce, commandCode: this.#code, commandSecret: this.#secret });
  }

  /** The secret of those commands. Undefined if an earlier build has logged them. */
  get secret(): string | undefined {
    return this.#secret;
  }

  /** Continues from a snapshot or a stored state. */
  reset({ commandVersion, commandCode, commandSecret }: MarkInForce): void {
    this.#inForce = commandVersion;
    this.#code = commandCode;
    this.#secret = commandSecret;
  }

  /** The version of the command at this entry. */
  versionAt(index: number): number {
    this.#inForce ??= this.#unrecordedAt(index);
    return this.#inForce;
  }

  /** Applies a no-op. @returns the version that it puts in force; undefined if it says nothing about versions. */
  applyNoop(data: ByteRange, index: number): number | undefined {
    const mark = readVersionMark(data);
    if (mark === undefined) return undefined;
    this.#inForce = mark === "unrecorded" ? this.#unrecordedAt(index) : mark.version;
    this.#code = mark === "unrecorded" ? undefined : mark.code;
    this.#secret = readSecret(data);
    return this.#inForce;
  }

  /**
   * Whether a lower version follows the mark at `index` before any command. The deploy was then rolled back, for example
   * because its migration failed, and the commands of the lower version need the old state.
   */
  isRolledBack(version: number, index: number): boolean {
    for (const batch of this.#log.from(index + 1)) {
      const mark = markIn(batch);
      if (typeof mark === "object" && mark.version < version) return true;
      if (lastCommandIn(batch) > 0) return false;
    }
    return false;
  }

  #unrecordedAt(index: number): number {
    if (index < this.#nextMark.index) return this.#nextMark.previous;
    for (const batch of this.#log.from(index + 1)) {
      const mark = markIn(batch);
      if (typeof mark !== "object") continue;
      this.#nextMark = { index: batch.firstIndex, previous: mark.previous };
      return mark.previous;
    }
    return this.#log.assumed;
  }
}
