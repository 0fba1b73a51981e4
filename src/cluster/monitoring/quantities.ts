const TIME_UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1_000],
] as const;

/** Such as "1 task" or "200 tasks". */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Such as "90 minutes". It rounds down, in the largest unit that fits twice. */
export function durationOf(ms: number): string {
  const [unit, unitMs] = TIME_UNITS.find(([, length]) => ms >= 2 * length) ?? ["millisecond", 1];
  return counted(Math.floor(ms / unitMs), unit);
}

/** Such as "300 MiB" or "1.5 GiB". */
export function sizeOf(bytes: number): string {
  return bytes < 2 ** 30 ? `${Math.floor(bytes / 2 ** 20)} MiB` : `${Number((bytes / 2 ** 30).toFixed(1))} GiB`;
}
