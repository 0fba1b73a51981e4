/* Reads the compressed headers of HTTP/2 (RFC 7541), and writes them without compression. */

/** The headers of a request. One that was sent several times has its last value. */
export type Headers = Readonly<Record<string, string | undefined>>;

/** The headers that have a number from the beginning (appendix A), from 1 on. */
const STATIC =
  `:authority|:method GET|:method POST|:path /|:path /index.html|:scheme http|:scheme https|:status 200|:status 204|:status 206|:status 304|:status 400|:status 404|:status 500|accept-charset|accept-encoding gzip, deflate|accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|authorization|cache-control|content-disposition|content-encoding|content-language|content-length|content-location|content-range|content-type|cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate`
    .split("|")
    .map((header): Field => {
      const [name = "", ...value] = header.split(" ");
      return [name, value.join(" ")];
    });

/** What a client may fill the table of its own headers with, in bytes. The default of HTTP/2. */
const MAX_TABLE_BYTES = 4_096;
/** What each header in it counts for beside its text. */
const FIELD_BYTES = 32;

type Field = readonly [name: string, value: string];

/** Reads the headers of one connection. Each block may refer to headers of those before. */
export class HeaderReader {
  /** The headers to which the client may refer, the newest first. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #maxTableBytes = MAX_TABLE_BYTES;
  /** The blocks that were read since the table has changed: most clients send the same ones again and again. */
  readonly #known = new Map<string, Headers>();
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;

  /** @throws Error when these are no headers. The connection cannot go on then. */
  read(block: Buffer): Headers {
    const text = block.toString("latin1");
    const known = this.#known.get(text);
    if (known !== undefined) return known;
    this.#bytes = block;
    this.#at = 0;
    const headers: Record<string, string> = {};
    let hasChanged = false;
    while (this.#at < block.length) {
      const first = block[this.#at] as number;
      if (first >= 0x80) {
        const [name, value] = this.#field(this.#int(7));
        headers[name] = value;
      } else if (first >= 0x20 && first < 0x40) {
        this.#maxTableBytes = this.#int(5);
        if (this.#maxTableBytes > MAX_TABLE_BYTES) throw new Error("the table of headers is too large");
        this.#evict();
        hasChanged = true;
      } else {
        const isToBeKept = first >= 0x40;
        const index = this.#int(isToBeKept ? 6 : 4);
        const name = index === 0 ? this.#string() : this.#field(index)[0];
        const value = this.#string();
        headers[name] = value;
        if (!isToBeKept) continue;
        this.#table.unshift([name, value]);
        this.#tableBytes += sizeOf([name, value]);
        this.#evict();
        hasChanged = true;
      }
    }
    if (hasChanged || this.#known.size > MAX_KNOWN) this.#known.clear();
    if (!hasChanged) this.#known.set(text, headers);
    return headers;
  }

  #field(index: number): Field {
    const field = STATIC[index - 1] ?? this.#table[index - 1 - STATIC.length];
    if (field === undefined) throw new Error(`there is no header ${index}`);
    return field;
  }

  #evict(): void {
    while (this.#tableBytes > this.#maxTableBytes) this.#tableBytes -= sizeOf(this.#table.pop() as Field);
  }

  /** Reads a number that begins in the last bits of a byte. */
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
    return isCompressed ? expand(this.#bytes, start, this.#at) : this.#bytes.toString("latin1", start, this.#at);
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++];
    if (byte === undefined) throw new Error("a header is longer than its block");
    return byte;
  }
}

/** The most blocks that are remembered. */
const MAX_KNOWN = 100;

function sizeOf([name, value]: Field): number {
  return name.length + value.length + FIELD_BYTES;
}

/**
 * The lengths in bits of the codes of all characters (appendix B), as digits of base 36. The codes follow from them: shorter codes come
 * first, and those of one length are in the order of the characters.
 */
const CODE_LENGTHS =
  "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca" +
  "d67777777777777777777777878djde6f56565666577666567655677777fbeds" +
  "kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn" +
  "qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq";

const MAX_CODE_BITS = 30;
/** All characters, ordered by their codes. */
const CHARACTERS = Buffer.from(
  Array.from(CODE_LENGTHS, (_, character) => character).sort(
    (one, other) => lengthOf(one) - lengthOf(other) || one - other,
  ),
);
/** For each length how many codes have it. */
const COUNTS = Array.from({ length: MAX_CODE_BITS + 1 }, (_, bits) => {
  return CHARACTERS.filter((character) => lengthOf(character) === bits).length;
});

function lengthOf(character: number): number {
  return Number.parseInt(CODE_LENGTHS.charAt(character), 36);
}

/** Reads a text in these codes. */
function expand(bytes: Buffer, start: number, end: number): string {
  let text = "";
  let code = 0;
  let length = 0;
  /** The first code of this length, and the place of its character. */
  let first = 0;
  let place = 0;
  for (let at = start; at < end; at++) {
    for (let bit = 7; bit >= 0; bit--) {
      code = (code << 1) | (((bytes[at] as number) >> bit) & 1);
      length++;
      first <<= 1;
      const count = COUNTS[length];
      if (count === undefined) throw new Error("a character has no such code");
      if (code - first < count) {
        text += String.fromCharCode(CHARACTERS[place + code - first] as number);
        code = length = first = place = 0;
      } else {
        first += count;
        place += count;
      }
    }
  }
  // The rest of the last byte is filled with ones.
  return text;
}

/** A header as HTTP/2 writes one that the client need not remember (6.2.2). */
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
