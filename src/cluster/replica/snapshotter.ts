import { RaftError } from "../../base/errors/errors.ts";
import { isInstance, messageOf } from "../../base/errors/thrown.ts";
import { reportProgress } from "../../machine/clock/command-clock.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";

/**
 * The default chunk size in bytes: far less than a disk writes within a heartbeat, far more than a record's overhead.
 */
export const CHUNK_BYTES = 128 << 10;

/** The time budget for encoding per loop iteration, in milliseconds. Commits are delayed by no more than that. */
const BUDGET_MS = 2;

/**
 * After an iteration that worked on the snapshot, it pauses for this multiple of that iteration's duration. Low command
 * latency matters more than finishing early.
 */
const PAUSE_FACTOR = 4;

/** The most chunks that `hurry` puts into one save. */
const MAX_HURRIED_CHUNKS = 16;

const NOTHING = new Uint8Array();
/** The initial capacity of the first chunk: enough for a small state. */
const FIRST_BYTES = 512;

/** The part of a {@link SnapshotInfo} that is known before the chunks are encoded. */
export type Head = Omit<SnapshotInfo, "chunks" | "bytes">;

/** Receives the chunks of a peer's own snapshot; see Raft. */
export interface ChunkSink {
  /** Stages a chunk. Its bytes must be saved before the next `step`. @returns false if the snapshot is obsolete. */
  stageChunk(number: number, data: Uint8Array): boolean;
  completeSnapshot(info: SnapshotInfo, now: number): void;
}

/**
 * Encodes the state machine's frozen view into chunks of equal size, a little in each iteration of the peer's loop, so
 * that it blocks neither commits nor elections.
 */
export class Snapshotter {
  readonly #head: Head;
  readonly #pieces: Iterator<Uint8Array>;
  /**
   * The chunk being filled. All chunks reuse this buffer, since a staged chunk is saved in the same iteration.
   * Allocating one per chunk would cost more than filling it, by triggering garbage collections that traverse the whole
   * state.
   */
  #chunk: Uint8Array;
  /** The buffers of the chunks that `hurry` has staged. Each is free again at its next call. */
  readonly #staged: Uint8Array[] = [];
  readonly #chunkBytes: number;
  #filled = 0;
  /** The bytes of the state machine's last piece that did not fit into the chunk. */
  #rest: Uint8Array = NOTHING;
  #chunks = 0;
  #bytes = 0;
  /** Whether the last `step` did something. */
  #hasWorked = false;
  #isComplete = false;
  /** `step` does nothing before this time. */
  #pausedUntil = Number.NEGATIVE_INFINITY;

  /**
   * Freezes the present state.
   * @param chunkBytes the size of a chunk. Default 128 KiB.
   * @throws RaftError `ERR_MACHINE_THREW` if the state machine throws.
   */
  constructor(replica: { snapshot(): Iterable<Uint8Array> }, head: Head, chunkBytes = CHUNK_BYTES) {
    this.#head = head;
    this.#chunkBytes = chunkBytes;
    this.#chunk = new Uint8Array(Math.min(chunkBytes, FIRST_BYTES));
    try {
      this.#pieces = replica.snapshot()[Symbol.iterator]();
    } catch (cause) {
      throw failed(head.index, cause);
    }
  }

  /** The entry after which the state was frozen. */
  get index(): number {
    return this.#head.index;
  }

  /** Whether the sink has the whole snapshot. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** When `step` should be called next. */
  get wakeAt(): number {
    return this.#pausedUntil;
  }

  /** Starts the pause after the iteration of the last `step`, which took `tookMs` including its save. */
  rest(now: number, tookMs: number): void {
    if (this.#hasWorked) this.#pausedUntil = now + PAUSE_FACTOR * tookMs;
  }

  /**
   * Encodes a part of the state, unless it is too early. Stages at most one chunk, so that the save stays short.
   * @param minBytes the size that the snapshot must have reached after this step, however long that takes and however many chunks.
   * @returns whether the snapshot is over: complete, or superseded by one from the leader.
   * @throws RaftError `ERR_MACHINE_THREW` if the state machine's iterator throws. The previous snapshot stays.
   */
  step(taker: ChunkSink, now: () => number, minBytes = 0): boolean {
    while (this.#bytes < minBytes) {
      if (this.#encodeChunk(taker, now, Number.POSITIVE_INFINITY)) return true;
      // The staged chunk is not saved yet, so its memory cannot be reused.
      this.#chunk = new Uint8Array(this.#chunkBytes);
    }
    const start = now();
    this.#hasWorked = start >= this.#pausedUntil;
    return this.#hasWorked && this.#encodeChunk(taker, now, start + BUDGET_MS);
  }

  /** Like `step`, without a pause. The chunks of one budget share a save. */
  hurry(taker: ChunkSink, now: () => number, budgetMs = BUDGET_MS): boolean {
    this.#hasWorked = false;
    this.#pausedUntil = Number.NEGATIVE_INFINITY;
    const deadline = now() + budgetMs;
    for (let at = 0; at < MAX_HURRIED_CHUNKS; at++) {
      const number = this.#chunks;
      if (this.#encodeChunk(taker, now, deadline)) return true;
      if (this.#chunks === number) break;
      const free = this.#staged[at] ?? new Uint8Array(this.#chunkBytes);
      this.#staged[at] = this.#chunk;
      this.#chunk = free;
    }
    return false;
  }

  /** Fills the chunk until `deadline`, and stages it if it is full or the last one. @returns whether the snapshot has ended. */
  #encodeChunk(taker: ChunkSink, now: () => number, deadline: number): boolean {
    let done = false;
    while (!done && this.#filled < this.#chunkBytes && now() < deadline) done = this.#fill();
    if (!done && this.#filled < this.#chunkBytes) return false;
    if (this.#filled > 0 || done) {
      if (!taker.stageChunk(this.#chunks, this.#chunk.subarray(0, this.#filled))) return true;
      this.#chunks++;
      this.#bytes += this.#filled;
      this.#filled = 0;
    }
    if (!done) return false;
    taker.completeSnapshot({ ...this.#head, chunks: this.#chunks, bytes: this.#bytes }, now());
    this.#isComplete = true;
    return true;
  }

  /** Adds a piece of the state to the chunk. @returns whether there are no more pieces. */
  #fill(): boolean {
    if (this.#rest.byteLength === 0) {
      const piece = this.#pull();
      if (piece === undefined) return true;
      this.#rest = piece;
    }
    this.#grow(this.#filled + this.#rest.byteLength);
    const fits = this.#rest.subarray(0, this.#chunk.byteLength - this.#filled);
    this.#chunk.set(fits, this.#filled);
    this.#filled += fits.byteLength;
    this.#rest = this.#rest.subarray(fits.byteLength);
    return false;
  }

  /** Grows the chunk. A state that exceeds the initial capacity is usually far larger, so the steps are large. */
  #grow(byteLength: number): void {
    const before = this.#chunk;
    if (byteLength <= before.byteLength || before.byteLength === this.#chunkBytes) return;
    this.#chunk = new Uint8Array(Math.min(this.#chunkBytes, Math.max(byteLength, 16 * before.byteLength)));
    this.#chunk.set(before);
  }

  /** Gets the next piece from the state machine. @returns undefined if there are no more. */
  #pull(): Uint8Array | undefined {
    // One step may read many pieces, and each has its own time limit.
    reportProgress();
    try {
      const next = this.#pieces.next();
      return next.done ? undefined : next.value;
    } catch (cause) {
      throw failed(this.#head.index, cause);
    }
  }
}

function failed(index: number, cause: unknown): RaftError {
  // A durable state is read from the store, whose damage must end the peer.
  if (isInstance(cause, RaftError) && cause.code === "ERR_STORAGE_CORRUPT") return cause;
  const message = messageOf(cause);
  return new RaftError("ERR_MACHINE_THREW", `cannot snapshot the state after entry ${index}: ${message}`, { cause });
}
