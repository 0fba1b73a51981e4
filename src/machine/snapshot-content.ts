import { getUint32, setUint32 } from "../base/bytes/bytes.ts";

/**
 * The content of a peer's snapshot: the sessions, followed by the bytes of the state machine's own snapshot.
 *
 *     0 u32 magic
 *     4 u32 format   1
 *     8 u32 count    of the session records
 *    12     the records, each after its length (u32)
 *           the bytes of the state machine, to the end
 *
 * All numbers are little-endian.
 */
const MAGIC = 0x74_6c_66_53;
const FORMAT = 1;
const HEADER_BYTES = 12;
const LENGTH_BYTES = 4;

/** Concatenates the parts of a snapshot lazily. */
export function* joinContent(
  sessions: { readonly count: number; readonly records: Iterable<Uint8Array> },
  machine: Iterable<Uint8Array>,
): Generator<Uint8Array> {
  yield words(MAGIC, FORMAT, sessions.count);
  for (const record of sessions.records) {
    yield words(record.byteLength);
    yield record;
  }
  yield* machine;
}

/**
 * Splits the content of a snapshot. The chunk boundaries may differ from the original.
 * @returns the session records, and the bytes of the state machine, which can be read once.
 * @throws Error if the bytes are not a snapshot, or have a different format.
 */
export function splitContent(chunks: Iterable<Uint8Array>): {
  readonly sessions: readonly Uint8Array[];
  readonly machine: Iterable<Uint8Array>;
} {
  const reader = new ContentReader();
  const source = chunks[Symbol.iterator]();
  let first: Uint8Array = new Uint8Array();
  while (reader.sessions === undefined) {
    const next = source.next();
    if (next.done) throw new Error(`a snapshot that ends ${reader.lacks} bytes too early`);
    first = reader.add(next.value);
  }
  const machine = (function* () {
    if (first.byteLength > 0) yield first;
    for (let next = source.next(); !next.done; next = source.next()) yield next.value;
  })();
  return { sessions: reader.sessions, machine };
}

/** Splits the content of a snapshot while its chunks arrive. */
export class ContentReader {
  /** The part that is being filled: the header, a record's length, or a record. */
  #part = new Uint8Array(HEADER_BYTES);
  #filled = 0;
  /** What `#part` is; `machine` when all session records have arrived. */
  #next: "header" | "length" | "record" | "machine" = "header";
  #count = 0;
  readonly #sessions: Uint8Array[] = [];

  /** The session records; undefined until all of them have arrived. */
  get sessions(): readonly Uint8Array[] | undefined {
    return this.#next === "machine" ? this.#sessions : undefined;
  }

  /** At least this many bytes are missing from the session records. */
  get lacks(): number {
    return this.#next === "machine" ? 0 : this.#part.byteLength - this.#filled;
  }

  /**
   * Adds a chunk.
   * @returns the part of it that belongs to the state machine.
   * @throws Error if the bytes are not a snapshot, or have a different format.
   */
  add(chunk: Uint8Array): Uint8Array {
    let rest = chunk;
    while (this.sessions === undefined && rest.byteLength > 0) {
      const added = rest.subarray(0, this.lacks);
      this.#part.set(added, this.#filled);
      this.#filled += added.byteLength;
      rest = rest.subarray(added.byteLength);
      while (this.sessions === undefined && this.lacks === 0) this.#readPart(this.#part);
    }
    return rest;
  }

  #readPart(part: Uint8Array): void {
    switch (this.#next) {
      case "header": {
        const [magic, format, count] = [0, 4, 8].map((at) => getUint32(part, at));
        if (magic !== MAGIC || format !== FORMAT) {
          throw new Error(`a snapshot of format ${magic === MAGIC ? format : "unknown"}, expected ${FORMAT}`);
        }
        this.#count = count ?? 0;
        this.#expectSession();
        break;
      }
      case "length":
        this.#expect("record", getUint32(part, 0));
        break;
      case "record":
        this.#sessions.push(part);
        this.#expectSession();
        break;
      default:
        break;
    }
  }

  #expectSession(): void {
    if (this.#sessions.length < this.#count) this.#expect("length", LENGTH_BYTES);
    else this.#next = "machine";
  }

  #expect(next: "length" | "record", byteLength: number): void {
    this.#next = next;
    this.#part = new Uint8Array(byteLength);
    this.#filled = 0;
  }
}

function words(...numbers: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(numbers.length * 4);
  for (const [at, number] of numbers.entries()) setUint32(bytes, at * 4, number);
  return bytes;
}
