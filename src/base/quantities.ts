// Counts, durations and sizes as English text. The first use of `Intl` in a thread takes milliseconds, which no start
// may spend. So what messages and logs need does without it, and importing this file creates no formatter.

const TIME_UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;

const SIZE_UNITS = [
  ["GiB", 2 ** 30],
  ["MiB", 2 ** 20],
  ["KiB", 2 ** 10],
] as const;

/** The words that agree with a count, such as "has" or "have". By default, `many` is `one` with an "s". */
export function agreeing(count: number, one: string, many = `${one}s`): string {
  return count === 1 ? one : many;
}

/** Such as "1 task" or "2000 tasks". The words are those of {@link agreeing}. */
export function counted(count: number, one: string, many?: string): string {
  return `${count} ${agreeing(count, one, many)}`;
}

/** Such as "2nd" or "12th". */
export function ordinal(count: number): string {
  const teens = count % 100 >= 11 && count % 100 <= 13;
  return `${count}${(teens ? undefined : ["st", "nd", "rd"][(count % 10) - 1]) ?? "th"}`;
}

/** Such as "90 minutes": rounded, in the largest unit that fits twice, or else in seconds or milliseconds. */
export function formatDuration(ms: number): string {
  const small = ms < 1_000 ? (["millisecond", 1] as const) : (["second", 1_000] as const);
  const [unit, unitMs] = TIME_UNITS.find(([, length]) => ms >= 2 * length) ?? small;
  return counted(Math.round(ms / unitMs), unit);
}

/** Such as "1.5 s". */
export function formatSeconds(ms: number, decimals = 1): string {
  return `${(ms / 1_000).toFixed(decimals)} s`;
}

/** Such as "300 MiB" or "1.5 GiB". */
export function formatBytes(bytes: number): string {
  const [unit, unitBytes] = SIZE_UNITS.find(([, length]) => bytes >= length) ?? ["B", 1];
  const amount = bytes / unitBytes;
  return `${Number(amount.toFixed(amount < 100 ? 1 : 0))} ${unit}`;
}

// ---- for pages and reports, with `Intl`

/** Such as "2,000". */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}

/** Like {@link counted}, with separators: "2,000 tasks". */
export function plural(count: number, one: string, many?: string): string {
  return `${formatCount(count)} ${agreeing(count, one, many)}`;
}

let rounded: Intl.NumberFormat | undefined;

/** Two significant digits, such as "0.25", "830" or "1.2K". */
export function formatRounded(value: number): string {
  rounded ??= new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 2 });
  return rounded.format(value);
}

/** Two significant digits, such as "0.25 ms" or "1.2 s". */
export function formatLatency(ms: number): string {
  if (ms < 995) return `${formatRounded(ms)} ms`;
  return ms < 995_000 ? `${formatRounded(ms / 1_000)} s` : `${formatRounded(ms / 60_000)} min`;
}

/** A percentage that is "0%" only for none, and "100%" only for all. */
export function formatShare(part: number, whole: number): string {
  const percent = (100 * part) / whole;
  if (percent > 0 && percent < 0.1) return "<0.1%";
  return percent > 99 && percent < 100 ? ">99%" : `${formatRounded(percent)}%`;
}
