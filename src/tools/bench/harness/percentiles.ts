/** The percentile that a figure's name mentions, as a fraction: 0.99 for "loop late p99 ms". */
export function partIn(name: string): number | undefined {
  const percent = /\bp(\d\d(?:\.\d+)?)\b/.exec(name)?.[1];
  return percent === undefined ? undefined : Number(percent) / 100;
}

/** The fewest samples among which one lies above the quantile `part`. With fewer, it is merely their maximum. */
export function samplesNeededFor(part: number): number {
  // The tolerance absorbs the rounding error of the subtraction.
  return Math.ceil(1 / (1 - part) - 1e-3);
}
