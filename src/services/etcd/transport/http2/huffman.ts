/* The Huffman code of HPACK (RFC 7541, section 5.2). */

/**
 * The code length in bits of each character (appendix B), as base-36 digits. The code is canonical: shorter codes come
 * first, and codes of equal length are in character order.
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
/** The number of codes of each length. */
const COUNTS = Array.from({ length: MAX_CODE_BITS + 1 }, (_, bits) => {
  return CHARACTERS.filter((character) => lengthOf(character) === bits).length;
});

function lengthOf(character: number): number {
  return Number.parseInt(CODE_LENGTHS.charAt(character), 36);
}

/** @returns a flat string. @throws Error when the bytes contain the EOS symbol or their padding is invalid. */
export function decodeHuffman(bytes: Buffer, start: number, end: number): string {
  // The shortest code has five bits.
  const text = Buffer.allocUnsafe(Math.floor(((end - start) * 8) / 5));
  let written = 0;
  let code = 0;
  let length = 0;
  /** The first code of this length, and the index of its character. */
  let first = 0;
  let index = 0;
  for (let at = start; at < end; at++) {
    for (let bit = 7; bit >= 0; bit--) {
      code = (code << 1) | (((bytes[at] as number) >> bit) & 1);
      first <<= 1;
      const count = COUNTS[++length];
      if (count === undefined) throw new Error("a string contains the EOS symbol");
      if (code - first < count) {
        text[written++] = CHARACTERS[index + code - first] as number;
        code = length = first = index = 0;
      } else {
        first += count;
        index += count;
      }
    }
  }
  if (length > 7 || code !== (1 << length) - 1) throw new Error("a string is not padded with up to seven ones");
  return text.toString("latin1", 0, written);
}
