/** The size of the length prefix of each row. */
const LENGTH_BYTES = 4;
/** The size of the first chunk, which is small because many maps are. Chunk sizes double up to the maximum. */
const FIRST_CHUNK_BYTES = 512;
const MAX_CHUNK_BYTES = 128 << 10;
/** The arena may hold this much memory in addition to twice the size of the used rows. */
const SLACK_BYTES = 1 << 20;
/** The maximum number of dropped chunks that a small arena keeps for reuse. */
const MAX_SPARE = 64;
/** The fraction of its memory that a large arena may keep in dropped chunks for reuse. */
const MAX_SPARE_PART = 1 / 4;

/** A byte array of consecutive rows. */
export class Chunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** Where its first row begins. */
  readonly first: number;
  /** Its number in the arena. */
  number = -1;
  /** Where its last row ends. */
  filled = 0;
  /** The size of its used rows, with their lengths. */
  used = 0;
  /** Whether the arena has dropped the chunk, because none of its rows is used. */
  isDropped = false;
  #readers = 0;
  readonly #onUnread: ((chunk: Chunk) => void) | undefined;

  /**
   * @param onUnread called when the last reader has released the chunk. Undefined if the arena does not own the bytes,
   * which are then read-only.
   */
  constructor(bytes: Uint8Array, first: number, onUnread?: (chunk: Chunk) => void) {
    this.bytes = bytes;
    this.first = first;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#onUnread = onUnread;
  }

  /** Whether the arena owns the bytes, and so may reuse them. */
  get isOwn(): boolean {
    return this.#onUnread !== undefined;
  }

  get isRead(): boolean {
    return this.#readers > 0;
  }

  /** The size of the row that begins at `start`, in bytes. */
  rowBytes(start: number): number {
    return this.view.getInt32(start - LENGTH_BYTES, true);
  }

  /** Where the next row begins. */
  get next(): number {
    return this.filled + LENGTH_BYTES;
  }

  /** Adds a row at `next`. */
  append(rowBytes: number): void {
    this.view.setInt32(this.filled, rowBytes, true);
    this.filled += LENGTH_BYTES + rowBytes;
  }

  /** Where its rows begin, in order, whether they are used or not. */
  *rows(): Generator<number> {
    for (let start = this.first; start <= this.filled;) {
      const end = start + this.rowBytes(start);
      // The last row of a snapshot's chunk may continue in the next chunk.
      if (end > this.filled) return;
      yield start;
      start = end + LENGTH_BYTES;
    }
  }

  /** Adds a reader. The chunk's rows are not overwritten while it has one. */
  retain(): void {
    this.#readers++;
  }

  /** Removes a reader. A chunk that is never released is not reused, but left to the garbage collector. */
  release(): void {
    if (--this.#readers === 0) this.#onUnread?.(this);
  }
}

/**
 * Memory for rows. Rows are appended to chunks and never changed. A chunk without used rows is dropped. The arena's
 * owner moves the used rows out of the `sparsest` chunk, so that the arena holds at most about twice their size.
 *
 * A dropped chunk is reused as soon as it has no readers. If it were left to the garbage collector, V8 would count new
 * chunks as heap growth, and run a full collection four times a second on a busy peer.
 */
export class RowArena {
  readonly #chunks: (Chunk | undefined)[] = [];
  /** The numbers of dropped chunks, to be reused for new ones. */
  readonly #free: number[] = [];
  /** Byte arrays for reuse, all of the maximum size. */
  readonly #spare: Uint8Array[] = [];
  /** The size of all chunks, without the dropped ones. */
  #held = 0;
  /** The size of all used rows, with their lengths. */
  #used = 0;
  /** The size of the next chunk. */
  #nextBytes: number = FIRST_CHUNK_BYTES;
  /** The chunk to which rows are appended. It is not dropped, even if none of its rows is used. */
  #current = this.#add(new Chunk(new Uint8Array(), LENGTH_BYTES));

  /** How much memory the chunks take, in bytes, without the dropped ones. */
  get heldBytes(): number {
    return this.#held;
  }

  /** The chunk with this number; undefined if there is none, or if the number is negative. */
  chunk(number: number): Chunk | undefined {
    return number < 0 ? undefined : this.#chunks[number];
  }

  /** All chunks, indexed by number. */
  all(): (Chunk | undefined)[] {
    return [...this.#chunks];
  }

  /**
   * Adds the bytes of a snapshot as a chunk. None of its rows counts as used yet.
   * @param first where the first row begins.
   */
  adopt(bytes: Uint8Array, first: number): Chunk {
    const chunk = new Chunk(bytes, first);
    chunk.filled = bytes.length;
    return this.#add(chunk);
  }

  /** Allocates a row, which counts as used. @returns its chunk, in which it is the last row. */
  append(rowBytes: number): Chunk {
    const chunk = this.reserve(rowBytes);
    chunk.append(rowBytes);
    this.use(chunk, rowBytes);
    return chunk;
  }

  /** A chunk with free space for a row of this size. */
  reserve(rowBytes: number): Chunk {
    const needed = LENGTH_BYTES + rowBytes;
    const current = this.#current;
    return current.filled + needed <= current.bytes.length ? current : this.#chunkFor(needed);
  }

  /** Counts a row of this size as used. */
  use(chunk: Chunk, rowBytes: number): void {
    chunk.used += LENGTH_BYTES + rowBytes;
    this.#used += LENGTH_BYTES + rowBytes;
  }

  /** Counts the row that begins at `start` as no longer used. Drops its chunk if that was the last one. */
  disuse(chunk: Chunk, start: number): void {
    const bytes = LENGTH_BYTES + chunk.rowBytes(start);
    chunk.used -= bytes;
    this.#used -= bytes;
    this.dropIfUnused(chunk);
  }

  /** Drops a chunk without used rows, unless rows are appended to it. */
  dropIfUnused(chunk: Chunk): void {
    if (chunk.used === 0 && chunk !== this.#current) this.#drop(chunk);
  }

  /** Whether too much of the arena's memory is taken by rows that are no longer used. */
  get isSparse(): boolean {
    return this.#held > 2 * this.#used + SLACK_BYTES;
  }

  /** The chunk with the smallest fraction of used rows, other than the current one. */
  sparsest(): Chunk | undefined {
    let least = 1;
    let sparsest: Chunk | undefined;
    for (const chunk of this.#chunks) {
      if (chunk === undefined || chunk === this.#current) continue;
      const share = chunk.used / chunk.bytes.length;
      if (share >= least) continue;
      least = share;
      sparsest = chunk;
    }
    return sparsest;
  }

  /** Adds a chunk with at least `needed` bytes of capacity. */
  #chunkFor(needed: number): Chunk {
    // A large row gets a dedicated chunk, which leaves the rest of the current chunk for later rows.
    const isLarge = needed > this.#nextBytes / 2;
    const chunk = this.#add(this.#newChunk(isLarge ? needed : this.#nextBytes));
    if (!isLarge) {
      if (this.#current.used === 0) this.#drop(this.#current);
      this.#current = chunk;
    }
    this.#nextBytes = Math.min(2 * this.#nextBytes, MAX_CHUNK_BYTES);
    return chunk;
  }

  /** Creates a chunk, from a spare byte array if there is one of this size. */
  #newChunk(size: number): Chunk {
    const spare = size === MAX_CHUNK_BYTES ? this.#spare.pop() : undefined;
    return new Chunk(spare ?? new Uint8Array(size), LENGTH_BYTES, (chunk) => this.#keepSpare(chunk));
  }

  #add(chunk: Chunk): Chunk {
    chunk.number = this.#free.pop() ?? this.#chunks.length;
    this.#chunks[chunk.number] = chunk;
    this.#held += chunk.bytes.length;
    return chunk;
  }

  #drop(chunk: Chunk): void {
    this.#chunks[chunk.number] = undefined;
    this.#free.push(chunk.number);
    this.#held -= chunk.bytes.length;
    chunk.isDropped = true;
    this.#keepSpare(chunk);
  }

  /** Keeps the bytes of a chunk for reuse, if it was dropped and has no readers. */
  #keepSpare({ isDropped, isRead, isOwn, bytes }: Chunk): void {
    if (!isDropped || isRead || !isOwn || bytes.length !== MAX_CHUNK_BYTES) return;
    const most = Math.max(MAX_SPARE, (MAX_SPARE_PART * this.#held) / MAX_CHUNK_BYTES);
    if (this.#spare.length < most) this.#spare.push(bytes);
  }
}
