import { plural } from "../../../base/quantities.ts";

export function cut(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  return `${text.slice(0, maxLength).replace(/\p{Surrogate}$/u, "")}… (${plural(text.length, "character")})`;
}

/** Hours and minutes in UTC. */
export function formatTimeOfDay(time: number): string {
  return new Date(time).toISOString().slice(-13, -8);
}
