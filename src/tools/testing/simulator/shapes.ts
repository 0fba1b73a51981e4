/**
 * How a cut divides the peers, which are in random order:
 * - `halves`: about in the middle.
 * - `one`: the first peer from the others.
 * - `third`: a minority of about a third from the others.
 * - `bridge`: two halves, with one peer in both.
 * - `ring`: each peer reaches its neighbours on a ring.
 * - `chain`: each peer reaches its neighbours on a line with two ends.
 * - `one-way`: the second half receives nothing from the first.
 * - `deaf`: the first peer receives nothing.
 * - `mute`: the other peers receive nothing from the first.
 * - `star`: the first peer reaches all others, and these reach only the first.
 */
export const SHAPES = ["halves", "one", "third", "bridge", "ring", "chain", "one-way", "deaf", "mute", "star"] as const;

export type CutShape = (typeof SHAPES)[number];

/** Whether a cut blocks packets from the peer at position `from` to the peer at position `to`, among `count` peers. */
export function isCut(shape: CutShape, from: number, to: number, count: number): boolean {
  const isAcross = (first: number) => from < first !== to < first;
  const half = count >>> 1;
  switch (shape) {
    case "halves":
      return isAcross(half);
    case "one":
      return isAcross(1);
    case "third":
      return isAcross(Math.max(1, Math.floor(count / 3)));
    case "bridge":
      return from !== half && to !== half && isAcross(half);
    case "ring": {
      // Each peer reaches a majority, counting itself, and no two peers reach the same one.
      const apart = Math.abs(from - to);
      return Math.min(apart, count - apart) > Math.ceil((count - 1) / 4);
    }
    case "chain":
      return Math.abs(from - to) > 1;
    case "one-way":
      return from < half && to >= half;
    case "deaf":
      return to === 0;
    case "mute":
      return from === 0;
    case "star":
      return from !== 0 && to !== 0;
  }
}
