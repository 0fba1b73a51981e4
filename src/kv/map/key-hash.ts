const NOT_ASCII = 0x80;
/** Drawn at random, so that clients cannot choose keys whose hashes collide. */
const SEED = Math.floor(Math.random() * 2 ** 32);

/** {@link hashOf} for a key that lies from `start` to `end` of `bytes`. Undefined if the key is not ASCII. */
export function hashOfText(bytes: Uint8Array, start: number, end: number): number | undefined {
  let hash = SEED;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? NOT_ASCII;
    if (byte >= NOT_ASCII) return undefined;
    hash = mix(hash, byte);
  }
  return spread(hash);
}

/** The hash of a key: 32 bits, which differ from process to process. */
export function hashOf(key: string): number {
  let hash = SEED;
  for (let at = 0; at < key.length; at++) hash = mix(hash, key.charCodeAt(at));
  return spread(hash);
}

/** One step of FNV-1a, for a UTF-16 unit. */
function mix(hash: number, unit: number): number {
  return Math.imul(hash ^ unit, 0x01_00_01_93);
}

/**
 * Mixes the high bits into the low ones. A hash table uses only the low bits, which the high bits of a unit have not
 * reached.
 */
function spread(hash: number): number {
  return hash ^ (hash >>> 15);
}
