import { scaleLinear, scaleLog } from "d3-scale";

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
  /** Leaves room before the first tick and after the last. */
  readonly isInset?: boolean;
}

/** An axis that is fitted to its values. */
export interface Scale {
  readonly ticks: readonly Tick[];
  /** The coordinate of a value. */
  at(value: number): number;
}

/** The number of ticks that d3 aims at. An axis of equal steps gets 3 to 10. */
const TICKS = 6;

/** Fits an axis to finite values, of which there is at least one, and maps it to the coordinates `from` to `to`. */
export function scaleOf(axis: Axis, values: readonly number[], from: number, to: number): Scale {
  const extremes = axis.ticks?.map(({ at }) => at) ?? values;
  const [least, most] = [Math.min(...extremes), Math.max(...extremes)];
  const isLog = axis.scale === "log" && least > 0;
  const domain = axis.ticks ? [least, most] : (isLog ? logRange : linearRange)(least, most);
  const inset = axis.isInset ? (to - from) / (2 * Math.max(3, extremes.length)) : 0;
  const scale = (isLog ? scaleLog : scaleLinear)(domain, [from + inset, to - inset]);
  const ticks = isLog ? thinOut(scale.ticks(TICKS)) : scale.ticks(TICKS);
  return {
    ticks: axis.ticks ?? ticks.map((at) => ({ at, text: tickText(at) })),
    at: (value) => Math.round(scale(value) * 10) / 10,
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

/** d3 gives a logarithmic axis nine ticks for each power of ten, whose labels would overlap. Keeps 1, 2 and 5, or 1. */
function thinOut(ticks: number[]): number[] {
  const choices = [/^[125]e/, /^1e/].map((digit) => ticks.filter((at) => digit.test(at.toExponential())));
  return choices.find(({ length }) => length >= 3 && length <= 10) ?? ticks;
}

/** Formats a number with at most four significant digits, as in 0.25, 20k and 1.5M. */
export function tickText(value: number): string {
  const rounded = Number(value.toPrecision(4));
  if (Math.abs(rounded) >= 1e6) return `${rounded / 1e6}M`;
  return Math.abs(rounded) >= 1e4 ? `${rounded / 1e3}k` : String(rounded);
}
