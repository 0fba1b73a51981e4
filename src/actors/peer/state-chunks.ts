import { invariant } from "../../base/errors/errors.ts";
import { type ContentCursor, type OnDiskState, type Piece, pieceAt, START } from "../../machine/durable-content.ts";

/** Where a chunk begins: `offset` bytes into the piece at `place`. After the last piece there is no place. */
interface Cursor {
  readonly place: ContentCursor | undefined;
  readonly offset: number;
}

/**
 * Cuts a frozen state into the chunks of a snapshot on demand. Only a cursor is kept for each chunk, so that any chunk
 * can be read again, for a retransmission or for another follower.
 */
export class StateChunks {
  readonly #onDisk: OnDiskState;
  readonly #chunkBytes: number;
  readonly #cursors: Cursor[] = [{ place: START, offset: 0 }];
  /** The piece that was read last, in which the next chunk usually begins. */
  #latest: (Piece & { readonly place: ContentCursor }) | undefined;

  constructor(onDisk: OnDiskState, chunkBytes: number) {
    this.#onDisk = onDisk;
    this.#chunkBytes = chunkBytes;
  }

  /** The approximate size of the part of the state that has been read, in bytes. */
  get bytes(): number {
    return (this.#cursors.length - 1) * this.#chunkBytes;
  }

  /**
   * Reads a chunk into a new buffer. The chunk after the end of the state is empty.
   * @param number the chunk's number. The one before it must have been read.
   * @throws what the store throws.
   */
  read(number: number): Uint8Array {
    const cursor = this.#cursors[number];
    invariant(cursor !== undefined, () => `cannot read chunk ${number} of a state before the one before it`);
    let { place, offset } = cursor;
    const chunk = new Uint8Array(place === undefined ? 0 : this.#chunkBytes);
    let filled = 0;
    while (place !== undefined && filled < chunk.byteLength) {
      const { bytes, next } = this.#pieceAt(place);
      const part = bytes.subarray(offset, offset + chunk.byteLength - filled);
      chunk.set(part, filled);
      filled += part.byteLength;
      offset += part.byteLength;
      if (offset === bytes.byteLength) [place, offset] = [next, 0];
    }
    this.#cursors[number + 1] = { place, offset };
    return chunk.subarray(0, filled);
  }

  #pieceAt(place: ContentCursor): Piece {
    if (this.#latest?.place.from !== place.from) this.#latest = { ...pieceAt(this.#onDisk, place), place };
    return this.#latest;
  }
}
