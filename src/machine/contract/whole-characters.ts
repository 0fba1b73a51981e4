const MAX_CHARACTER_BYTES = 4;

/**
 * Moves the boundaries between chunks out of UTF-8 characters, so that each chunk of a text can be decoded alone. The
 * bytes may also be binary: all are passed on in order, and never in more chunks than they came in.
 */
export class WholeCharacters {
  /** A chunk that may end within a character. Only the next one can tell. */
  #held: Uint8Array | undefined;

  /** Takes the next chunk. @returns the chunks that are ready. */
  add(chunk: Uint8Array): Uint8Array[] {
    if (chunk.byteLength === 0) return [];
    const ready = this.end();
    const [held] = ready;
    let next = chunk;
    if (held !== undefined && isContinuation(chunk[0] as number)) {
      const cut = held.byteLength - incompleteBytes(held);
      next = Buffer.concat([held.subarray(cut), chunk]);
      if (cut > 0) ready[0] = held.subarray(0, cut);
      else ready.pop();
    }
    if (incompleteBytes(next) > 0) this.#held = next;
    else ready.push(next);
    return ready;
  }

  /** Call it after the last chunk. @returns the chunk that was held back, if any. */
  end(): Uint8Array[] {
    const held = this.#held;
    this.#held = undefined;
    return held === undefined ? [] : [held];
  }
}

/** Applies {@link WholeCharacters} lazily. */
export function* inWholeCharacters(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const characters = new WholeCharacters();
  for (const chunk of chunks) yield* characters.add(chunk);
  yield* characters.end();
}

/** How many bytes at the end begin a character without completing it. */
function incompleteBytes(bytes: Uint8Array): number {
  for (let count = 1; count < MAX_CHARACTER_BYTES && count <= bytes.byteLength; count++) {
    const byte = bytes[bytes.byteLength - count] as number;
    if (!isContinuation(byte)) return count < characterBytes(byte) ? count : 0;
  }
  return 0;
}

function isContinuation(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}

/** The length of the character that begins with this byte; 1 if none does. */
function characterBytes(first: number): number {
  if (first < 0xc2 || first > 0xf4) return 1;
  if (first < 0xe0) return 2;
  return first < 0xf0 ? 3 : 4;
}
