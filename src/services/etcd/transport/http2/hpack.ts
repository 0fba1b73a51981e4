import { type Field, fieldOf, type HeaderList, headerListOf, MAX_HEADER_LIST_BYTES } from "./headers.ts";
import { decodeHuffman } from "./huffman.ts";

/* Decodes the compressed headers of HTTP/2 (RFC 7541), and encodes them without compression. */

/** The static table (appendix A), from index 1 on. */
const STATIC =
  `:authority|:method GET|:method POST|:path /|:path /index.html|:scheme http|:scheme https|:status 200|:status 204|:status 206|:status 304|:status 400|:status 404|:status 500|accept-charset|accept-encoding gzip, deflate|accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|authorization|cache-control|content-disposition|content-encoding|content-language|content-length|content-location|content-range|content-type|cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate`
    .split("|")
    .map((header) => {
      const [name = "", ...value] = header.split(" ");
      return fieldOf(name, value.join(" "));
    });

/** The largest dynamic table, in bytes. The default of HTTP/2. */
const MAX_TABLE_BYTES = 4_096;
/** The most bytes of decoded headers that are cached. */
const MAX_CACHED_BYTES = 8 << 10;

/** Decodes the header blocks of one connection. Each may refer to fields of earlier blocks. */
export class HeaderReader {
  /** The dynamic table, newest field first. It has at most 128 fields. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #maxTableBytes = MAX_TABLE_BYTES;
  /** The blocks decoded since the table last changed: most clients send the same ones repeatedly. */
  readonly #cache = new Map<string, HeaderList>();
  #cachedBytes = 0;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;
  #hasChanged = false;

  /** The size of the table and the cache. */
  get size(): number {
    return this.#tableBytes + this.#cachedBytes;
  }

  /** @throws Error if the block cannot be decoded, which is fatal to the connection. */
  read(block: Buffer): HeaderList {
    const key = block.toString("latin1");
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    const list = this.#decode(block);
    const bytes = key.length + list.size;
    if (this.#cachedBytes > 0 && (this.#hasChanged || this.#cachedBytes + bytes > MAX_CACHED_BYTES)) {
      this.#cache.clear();
      this.#cachedBytes = 0;
    }
    if (!this.#hasChanged && bytes <= MAX_CACHED_BYTES) {
      this.#cache.set(key, list);
      this.#cachedBytes += bytes;
    }
    return list;
  }

  /** Fields beyond the limit are dropped, but still decoded: later blocks may refer to them. */
  #decode(block: Buffer): HeaderList {
    this.#bytes = block;
    this.#at = 0;
    this.#hasChanged = false;
    const fields: Field[] = [];
    let size = 0;
    while (this.#at < block.length) {
      const first = block[this.#at] as number;
      if (first >= 0x20 && first < 0x40) {
        if (size > 0) throw new Error("a table size update follows a field");
        this.#resize(this.#int(5));
        continue;
      }
      const field = first >= 0x80 ? this.#field(this.#int(7)) : this.#literal(first >= 0x40);
      size += field.size;
      if (size <= MAX_HEADER_LIST_BYTES) fields.push(field);
    }
    return headerListOf(fields, size);
  }

  #literal(isIndexed: boolean): Field {
    const index = this.#int(isIndexed ? 6 : 4);
    const field = fieldOf(index === 0 ? this.#string() : this.#field(index), this.#string());
    if (isIndexed) {
      this.#table.unshift(field);
      this.#tableBytes += field.size;
      this.#resize(this.#maxTableBytes);
    }
    return field;
  }

  #field(index: number): Field {
    const field = index <= STATIC.length ? STATIC[index - 1] : this.#table[index - 1 - STATIC.length];
    if (field === undefined) throw new Error(`invalid field index ${index}`);
    return field;
  }

  #resize(bytes: number): void {
    if (bytes > MAX_TABLE_BYTES) throw new Error(`a table of ${bytes} bytes exceeds ${MAX_TABLE_BYTES}`);
    this.#maxTableBytes = bytes;
    this.#hasChanged = true;
    while (this.#tableBytes > bytes) this.#tableBytes -= (this.#table.pop() as Field).size;
  }

  /** Reads an integer with a prefix of `bits` bits. */
  #int(bits: number): number {
    const most = (1 << bits) - 1;
    let value = this.#byte() & most;
    if (value < most) return value;
    for (let scale = 1; scale <= 0x80 ** 3; scale *= 0x80) {
      const byte = this.#byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    throw new Error("a number is too large");
  }

  #string(): string {
    const isCompressed = (this.#bytes[this.#at] ?? 0) >= 0x80;
    const length = this.#int(7);
    const start = this.#at;
    this.#at += length;
    if (this.#at > this.#bytes.length) throw new Error("a header is longer than its block");
    return isCompressed ? decodeHuffman(this.#bytes, start, this.#at) : this.#bytes.toString("latin1", start, this.#at);
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++];
    if (byte === undefined) throw new Error("a header is longer than its block");
    return byte;
  }
}

/** Encodes a header as a literal without indexing (section 6.2.2). */
export function headerOf(name: string, value: string): Buffer {
  return Buffer.concat([Buffer.of(0), textOf(name), textOf(value)]);
}

function textOf(text: string): Buffer {
  const length: number[] = [];
  let rest = text.length;
  if (rest >= 0x7f) {
    length.push(0x7f);
    for (rest -= 0x7f; rest >= 0x80; rest = Math.floor(rest / 0x80)) length.push((rest % 0x80) | 0x80);
  }
  return Buffer.concat([Buffer.of(...length, rest), Buffer.from(text, "latin1")]);
}
