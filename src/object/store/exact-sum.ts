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

/** Rounds a sum that has only one kind of values. @returns undefined if it has overflowed. */
export function resultOf({ parts, whole, counts }: ExactSum): number | bigint | undefined {
  if (counts.bigint > 0) return BigInt(whole);
  const finite = parts.reduce((total, part) => total + part, 0);
  if (!Number.isFinite(finite)) return undefined;
  const [above, below] = [counts.Infinity > 0, counts["-Infinity"] > 0];
  return finite + (above ? Number.POSITIVE_INFINITY : 0) + (below ? Number.NEGATIVE_INFINITY : 0);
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
