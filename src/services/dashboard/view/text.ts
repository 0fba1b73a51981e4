export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}

export function plural(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function cut(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  return `${text.slice(0, maxLength).replace(/\p{Surrogate}$/u, "")}… (${plural(text.length, "character")})`;
}

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;

export function formatDuration(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms >= 2 * length) ?? ["second", 1_000];
  return plural(Math.round(ms / length), unit);
}

const ROUNDED = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 2 });

/** Two significant digits, such as "0.25", "830" or "1.2K". */
export function formatRounded(value: number): string {
  return ROUNDED.format(value);
}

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

/** Hours and minutes in UTC. */
export function formatTimeOfDay(time: number): string {
  return new Date(time).toISOString().slice(-13, -8);
}
