/** A source of numbers in [0, 1), like `Math.random`, but the same sequence for the same seed. */
export type Random = () => number;

/** Hashes its arguments to a 32-bit seed (FNV-1a), so that each peer and link can have an independent sequence. */
export function hashSeed(...parts: readonly (string | number)[]): number {
  let hash = 0x811c9dc5;
  for (const char of parts.join("\0")) {
    hash = Math.imul(hash ^ (char.codePointAt(0) ?? 0), 0x01000193);
  }
  return hash >>> 0;
}

/** A generator for a 32-bit seed (Mulberry32). Fast and well mixed, but not cryptographically secure. */
export function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** One of the keys, each with a probability in proportion to its weight. */
export function drawWeighted<Key extends string>(random: Random, weights: Readonly<Record<Key, number>>): Key {
  const keys = Object.keys(weights) as Key[];
  let ticket = random() * keys.reduce((sum, key) => sum + weights[key], 0);
  for (const key of keys) {
    ticket -= weights[key];
    if (ticket < 0) return key;
  }
  return keys[0] as Key;
}

/** A whole number from 0 up to, but not including, `limit`. */
export function below(random: Random, limit: number): number {
  return Math.floor(random() * limit);
}
