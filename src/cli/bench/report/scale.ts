interface Tick {
  readonly at: number;
  readonly text: string;
}

export interface Axis {
  readonly label: string;
  /** A logarithmic axis becomes linear if a value is not greater than 0, so that no value is left out. */
  readonly scale: "linear" | "log";
  /** The grid lines, ascending, from one end of the axis to the other. Default: round numbers around the values. */
  readonly ticks?: readonly Tick[];
}

/** An axis that is fitted to its values. */
export interface Scale {
  /** At least two. */
  readonly ticks: readonly Tick[];
  /** The coordinate of a value. */
  at(value: number): number;
}

const MAX_TICKS = 10;

/** Fits an axis to finite values, of which there is at least one, and maps it to the coordinates `from` to `to`. */
export function scaleOf(axis: Axis, values: readonly number[], from: number, to: number): Scale {
  const extremes = axis.ticks?.map(({ at }) => at) ?? values;
  const [least, most] = [Math.min(...extremes), Math.max(...extremes)];
  const isLog = axis.scale === "log" && least > 0;
  const [low, high] = axis.ticks ? [least, most] : (isLog ? logRange : linearRange)(least, most);
  const measure = isLog ? Math.log : (value: number) => value;
  const factor = (to - from) / (measure(high) - measure(low));
  return {
    ticks: axis.ticks ?? (isLog ? logTicks : linearTicks)(low, high).map((at) => ({ at, text: tickText(at) })),
    at: (value) => Math.round((from + (measure(value) - measure(low)) * factor) * 10) / 10,
  };
}

function linearRange(least: number, most: number): [number, number] {
  return [Math.min(0, least), most > 0 ? most * 1.05 : 1];
}

/** A single value is in the middle. */
function logRange(least: number, most: number): [number, number] {
  const margin = least === most ? 2 : 1.15;
  return [least / margin, most * margin];
}

/** The step is less than half of the range, so there are at least two ticks. */
function linearTicks(low: number, high: number): number[] {
  const rough = (high - low) / 6;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((digit) => digit * power >= rough) ?? 10);
  return integers(Math.ceil(low / step), Math.floor(high / step)).map((count) => count * step);
}

/** Ticks at 1, 2 and 5, or at powers of ten if those are too many, or at equal steps if they are too few. */
function logTicks(low: number, high: number): number[] {
  const powers = integers(Math.floor(Math.log10(low)), Math.ceil(Math.log10(high)));
  const multiples = (...digits: number[]) =>
    powers.flatMap((power) => digits.map((digit) => digit * 10 ** power)).filter((at) => at >= low && at <= high);
  const fine = multiples(1, 2, 5);
  if (fine.length < 3) return linearTicks(low, high);
  if (fine.length <= MAX_TICKS) return fine;
  const coarse = multiples(1);
  return coarse.filter((_, at) => at % Math.ceil(coarse.length / MAX_TICKS) === 0);
}

function integers(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}

/** Formats a number with at most four significant digits, as in 0.25, 20k and 1.5M. */
export function tickText(value: number): string {
  const rounded = Number(value.toPrecision(4));
  if (Math.abs(rounded) >= 1e6) return `${rounded / 1e6}M`;
  return Math.abs(rounded) >= 1e4 ? `${rounded / 1e3}k` : String(rounded);
}
