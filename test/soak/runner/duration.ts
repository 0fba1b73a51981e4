import { goDuration } from "../../../src/cli/etcd/go-syntax.ts";

/** A longer delay would overflow a timer. */
const MAX_HOURS = 500;

/** Parses a duration such as `20m`, `1h30m` or `1.5 hours`. @returns milliseconds. */
export function parseDuration(flag: string, text: string): number {
  const short = text
    .toLowerCase()
    .replace(/\s*(hours?|hrs?|minutes?|mins?|seconds?|secs?|[hms])\s*/g, (_, unit: string) => unit.charAt(0));
  const ms = Math.round((goDuration(short) ?? 0) / 1e6);
  if (ms >= 1_000 && ms <= MAX_HOURS * 3_600_000) return ms;
  throw new Error(
    `${flag}: expected a time from 1s to ${MAX_HOURS}h with its unit, such as 20m or 1h30m, got "${text}"`,
  );
}

/** Minutes and seconds, such as `2:05`. */
export function formatElapsed(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}
