import { getUint32, setUint32 } from "../../base/bytes/bytes.ts";
import { asFrozen } from "../frozen-view.ts";

/** The approximate size of a chunk: large enough to keep chunks few, and small enough to build within a millisecond. */
const CHUNK_BYTES = 64 << 10;
/**
 * The size of the first buffer. It is small because most states are either much smaller than a chunk, or take many
 * chunks.
 */
const FIRST_BYTES = 512;
const LENGTH_BYTES = 4;

/**
 * Packs rows into chunks of about 64 KiB, each row prefixed with its length (u32, little-endian). Rows are pulled
 * lazily, and each is copied before the next is requested.
 * @param rows for a state machine's snapshot, those of a frozen view.
 */
export function joinRows(rows: Iterable<Uint8Array>): Generator<Uint8Array> {
  return asFrozen(chunksOf(rows));
}

function* chunksOf(rows: Iterable<Uint8Array>): Generator<Uint8Array> {
  let chunk = new Uint8Array(0);
  let filled = 0;
  let capacity = FIRST_BYTES;
  for (const row of rows) {
    const end = filled + LENGTH_BYTES + row.byteLength;
    if (end > chunk.byteLength) {
      const before = chunk.subarray(0, filled);
      // The buffer is much longer than a chunk only if a row is.
      chunk = new Uint8Array(Math.max(end, capacity + LENGTH_BYTES + row.byteLength));
      chunk.set(before);
      capacity = Math.min(8 * capacity, CHUNK_BYTES);
    }
    setUint32(chunk, filled, row.byteLength);
    chunk.set(row, filled + LENGTH_BYTES);
    filled = end;
    if (filled < CHUNK_BYTES) continue;
    yield chunk.subarray(0, filled);
    chunk = new Uint8Array(0);
    filled = 0;
  }
  if (filled > 0) yield chunk.subarray(0, filled);
}

/** The location of a row: in `bytes` from `start` to `end`. */
export interface RowPlace {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * Reads the rows of `joinRows`. The bytes may have been split into different chunks.
 * @throws Error if the bytes end within a row.
 */
export function* readRows(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const finder = new RowFinder();
  for (const chunk of chunks) {
    for (const { bytes, start, end } of finder.add(chunk)) yield bytes.subarray(start, end);
  }
  finder.end();
}

/** Finds the rows of `joinRows` in chunks that arrive one by one. The chunk boundaries may differ from the original. */
export class RowFinder {
  /** The pieces of a row that continues in the next chunk, including its length prefix. */
  #begun: Uint8Array[] = [];
  /** How many bytes `#begun` has. */
  #have = 0;
  /** How many bytes it needs: those of the length, and then those of the whole row. */
  #need = LENGTH_BYTES;

  /**
   * Returns the rows that end in this chunk. Consume all of them before adding the next chunk. A row within one chunk
   * is not copied, and no view is created for it. A row that began in an earlier chunk is copied into a new buffer.
   */
  *add(chunk: Uint8Array): Generator<RowPlace> {
    let offset = 0;
    while (offset < chunk.byteLength) {
      if (this.#have === 0) {
        const end = endOfRow(chunk, offset);
        if (end !== undefined) {
          yield { bytes: chunk, start: offset + LENGTH_BYTES, end };
          offset = end;
          continue;
        }
      }
      const part = chunk.subarray(offset, offset + this.#need - this.#have);
      this.#begun.push(part);
      this.#have += part.byteLength;
      offset += part.byteLength;
      if (this.#have < this.#need) continue;
      const bytes = Buffer.concat(this.#begun);
      const end = LENGTH_BYTES + getUint32(bytes, 0);
      this.#need = end;
      this.#begun = [bytes];
      if (this.#have < end) continue;
      yield { bytes, start: LENGTH_BYTES, end };
      this.#begun = [];
      this.#have = 0;
      this.#need = LENGTH_BYTES;
    }
  }

  /** Must be called after the last chunk. @throws Error if the bytes end within a row. */
  end(): void {
    if (this.#have > 0) throw new Error(`records that end ${this.#need - this.#have} bytes too early`);
  }
}

/** The end of the row whose length is at `offset`; undefined if the row continues after these bytes. */
function endOfRow(bytes: Uint8Array, offset: number): number | undefined {
  const start = offset + LENGTH_BYTES;
  if (start > bytes.byteLength) return undefined;
  const end = start + getUint32(bytes, offset);
  return end > bytes.byteLength ? undefined : end;
}
