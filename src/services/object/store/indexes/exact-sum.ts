/**
 * A sum of numbers or bigints without rounding errors, so that a value can be taken out again. It is plain data, since it
 * travels with the steps of a query.
 */
export interface ExactSum {
  /** Finite numbers that do not overlap, smallest first (Shewchuk, "Adaptive Precision Floating-Point Arithmetic"). */
  readonly parts: number[];
  /** The sum of the bigints, in decimal. */
  whole: string;
  /** How many values of each kind it has. */
  readonly counts: Record<"number" | "bigint" | "Infinity" | "-Infinity", number>;
}

export function emptySum(): ExactSum {
  return { parts: [], whole: "0", counts: { number: 0, bigint: 0, Infinity: 0, "-Infinity": 0 } };
}

/** Adds a value, which must not be NaN, or with -1 takes it out. */
export function addToSum(sum: ExactSum, value: number | bigint, sign: 1 | -1): void {
  sum.counts[typeof value === "bigint" ? "bigint" : "number"] += sign;
  if (typeof value === "bigint") sum.whole = String(BigInt(sum.whole) + BigInt(sign) * value);
  else if (Number.isFinite(value)) addPart(sum.parts, sign * value);
  else sum.counts[value > 0 ? "Infinity" : "-Infinity"] += sign;
}

/** Adds all that was added to another sum, and takes out all that was taken out of it. */
export function mergeSum(sum: ExactSum, { parts, whole, counts }: ExactSum): void {
  for (const part of parts) addPart(sum.parts, part);
  if (whole !== "0") sum.whole = String(BigInt(sum.whole) + BigInt(whole));
  sum.counts.number += counts.number;
  sum.counts.bigint += counts.bigint;
  sum.counts.Infinity += counts.Infinity;
  sum.counts["-Infinity"] += counts["-Infinity"];
}

/** Rounds a sum that has only one kind of values. @returns undefined if it has overflowed. */
export function resultOf({ parts, whole, counts }: ExactSum): number | bigint | undefined {
  if (counts.bigint > 0) return BigInt(whole);
  const finite = nearestTo(parts);
  if (!Number.isFinite(finite)) return undefined;
  const [above, below] = [counts.Infinity > 0, counts["-Infinity"] > 0];
  return finite + (above ? Number.POSITIVE_INFINITY : 0) + (below ? Number.NEGATIVE_INFINITY : 0);
}

/** The number nearest to the sum of the parts. It does not depend on the order in which the values were added. */
function nearestTo(parts: readonly number[]): number {
  let total = 0;
  for (let at = parts.length - 1; at >= 0; at--) {
    const part = parts[at] as number;
    const rounded = total + part;
    const error = part - (rounded - total);
    total = rounded;
    if (error === 0) continue;
    // The smaller parts matter only if this addition was a tie, and they lie on the side that it has rounded away from.
    const neighbor = total + 2 * error;
    const isTie = neighbor - total === 2 * error;
    return isTie && Math.sign(parts[at - 1] ?? 0) === Math.sign(error) ? neighbor : total;
  }
  return total;
}

function addPart(parts: number[], value: number): void {
  let total = value;
  let kept = 0;
  for (const part of parts) {
    const rounded = total + part;
    const error = Math.abs(total) < Math.abs(part) ? total - (rounded - part) : part - (rounded - total);
    if (error !== 0 && Number.isFinite(error)) parts[kept++] = error;
    total = rounded;
  }
  parts.length = kept;
  parts.push(total);
}
