import { types } from "node:util";
import { RaftError } from "../../base/errors.ts";
import type { StateMachine } from "../../machine/state-machine.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";

/** The default size of a chunk in bytes. A disk writes far more within a heartbeat, and a record's overhead is small beside it. */
const CHUNK_BYTES = 128 << 10;

/** How long a turn may encode the state, in milliseconds. Commits wait for no longer than that. */
const BUDGET_MS = 2;

/**
 * After a turn with a part of the snapshot, the next turns for this many times as long have none. A snapshot that is complete early is
 * worth less than commands that need not wait.
 */
const REST_FACTOR = 4;

const NOTHING = new Uint8Array();
/** The memory that the first chunk gets at first: enough for a small state. */
const FIRST_BYTES = 512;

/** The part of a {@link SnapshotInfo} that is known before the chunks are made. */
type Head = Omit<SnapshotInfo, "chunks" | "bytes">;

/** Takes the chunks of a peer's own snapshot; see Raft. */
export interface ChunkTaker {
  /** Stages a chunk. Its bytes must be saved before the next `step`. @returns false if the snapshot has become useless. */
  stageChunk(number: number, data: Uint8Array): boolean;
  completeSnapshot(info: SnapshotInfo, now: number): void;
}

/**
 * Encodes the state machine's frozen view in chunks of equal size, a little in each turn of the peer's loop, so that neither commits
 * nor elections wait for it.
 */
export class Snapshotter {
  readonly #head: Head;
  readonly #pieces: Iterator<Uint8Array>;
  /**
   * The chunk that is being filled. All chunks use the same memory, since a staged chunk is saved in the same turn. New memory for each
   * would cost more than filling it: the garbage collector would go through the whole state as often.
   */
  #chunk: Uint8Array;
  readonly #chunkBytes: number;
  #filled = 0;
  /** The bytes of the state machine's last piece that did not fit into the chunk. */
  #rest: Uint8Array = NOTHING;
  #chunks = 0;
  #bytes = 0;
  /** Whether the last `step` did something. */
  #hasWorked = false;
  #isComplete = false;
  /** No step does anything before this time. */
  #restsUntil = Number.NEGATIVE_INFINITY;

  /**
   * Freezes the present state.
   * @param chunkBytes the size of a chunk. Default 128 KiB.
   * @throws RaftError `ERR_MACHINE_THREW` if the state machine throws, or returns something else than bytes.
   */
  constructor(machine: Pick<StateMachine, "snapshot">, head: Head, chunkBytes = CHUNK_BYTES) {
    this.#head = head;
    this.#chunkBytes = chunkBytes;
    this.#chunk = new Uint8Array(Math.min(chunkBytes, FIRST_BYTES));
    try {
      const view = machine.snapshot();
      this.#pieces = types.isUint8Array(view) ? [view][Symbol.iterator]() : view[Symbol.iterator]();
    } catch (cause) {
      throw failed(head.index, cause);
    }
  }

  /** The entry after which the state was frozen. */
  get index(): number {
    return this.#head.index;
  }

  /** Whether the taker has the whole snapshot. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** When `step` should be called next. */
  get wakeAt(): number {
    return this.#restsUntil;
  }

  /** The turn of the last `step`, with its save, is over, and took `tookMs`. */
  rest(now: number, tookMs: number): void {
    if (this.#hasWorked) this.#restsUntil = now + REST_FACTOR * tookMs;
  }

  /**
   * Encodes a part of the state, unless it is too early. Stages at most one chunk, so that the save stays short.
   * @param minBytes the size that the snapshot must have reached after this step, however long that takes and however many chunks.
   * @returns whether the snapshot has ended: it is complete, or a snapshot of the leader has replaced it.
   * @throws RaftError `ERR_MACHINE_THREW` if the state machine's iterator throws. The previous snapshot stays.
   */
  step(taker: ChunkTaker, now: () => number, minBytes = 0): boolean {
    while (this.#bytes < minBytes) {
      if (this.#encodeChunk(taker, now, Number.POSITIVE_INFINITY)) return true;
      // The staged chunk is not saved yet, so its memory cannot be reused.
      this.#chunk = new Uint8Array(this.#chunkBytes);
    }
    const start = now();
    this.#hasWorked = start >= this.#restsUntil;
    return this.#hasWorked && this.#encodeChunk(taker, now, start + BUDGET_MS);
  }

  /** Fills the chunk until `deadline`, and stages it if it is full or the last one. @returns whether the snapshot has ended. */
  #encodeChunk(taker: ChunkTaker, now: () => number, deadline: number): boolean {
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
    this.#makeRoom(this.#filled + this.#rest.byteLength);
    const fits = this.#rest.subarray(0, this.#chunk.byteLength - this.#filled);
    this.#chunk.set(fits, this.#filled);
    this.#filled += fits.byteLength;
    this.#rest = this.#rest.subarray(fits.byteLength);
    return false;
  }

  /** Enlarges the chunk. A state that does not fit into the first chunk's memory is mostly far larger, so it grows in large steps. */
  #makeRoom(byteLength: number): void {
    const before = this.#chunk;
    if (byteLength <= before.byteLength || before.byteLength === this.#chunkBytes) return;
    this.#chunk = new Uint8Array(Math.min(this.#chunkBytes, Math.max(byteLength, 16 * before.byteLength)));
    this.#chunk.set(before);
  }

  /** Gets the next piece from the state machine. @returns undefined if there are no more. */
  #pull(): Uint8Array | undefined {
    try {
      const next = this.#pieces.next();
      if (next.done) return undefined;
      if (!types.isUint8Array(next.value)) throw new TypeError(`snapshot() gave ${typeof next.value}, not bytes`);
      return next.value;
    } catch (cause) {
      throw failed(this.#head.index, cause);
    }
  }
}

function failed(index: number, cause: unknown): RaftError {
  const message = cause instanceof Error ? cause.message : String(cause);
  return new RaftError(
    "ERR_MACHINE_THREW",
    `the state after entry ${index} cannot be taken as a snapshot: ${message}`,
    {
      cause,
    },
  );
}
