import type { Release } from "../fixtures/thing.ts";

const includes = (whole: readonly string[], part: readonly string[]) => part.every((field) => whole.includes(field));
const areSame = (one: readonly string[], other: readonly string[]) => includes(one, other) && includes(other, one);

/** The manual's rule for a class that has both lost and gained a field. @param opened the earlier starts, in order. */
export function mayRename({ version, fields }: Release, opened: readonly Release[]): boolean {
  const before = opened.filter((other) => other.version === version).map((other) => other.fields);
  const last = before.at(-1);
  if (last === undefined || includes(fields, last) || before.some((other) => areSame(other, fields))) return false;
  const untilLast = before.slice(0, before.findIndex((other) => areSame(other, last)) + 1);
  return !untilLast.some((other) => includes(other, fields));
}
