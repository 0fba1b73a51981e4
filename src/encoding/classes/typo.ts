import { intendedName } from "../../base/options/misspelling.ts";

/** In shorter names, one other letter usually makes another word. */
const MIN_LENGTH = 5;

/**
 * Whether two different names are probably meant to be the same. It is stricter than the rule for options, since both may
 * be valid: `line1` is no typo of `line2`, nor `date` of `data`, nor `size` of `sizeBytes`.
 */
export function isTypo(name: string, other: string): boolean {
  if (name === other || Math.abs(name.length - other.length) > 1 || digitsOf(name) !== digitsOf(other)) return false;
  if (Math.max(name.length, other.length) < MIN_LENGTH && lettersOf(name) !== lettersOf(other)) return false;
  return intendedName(name, [other]) !== undefined;
}

function digitsOf(name: string): string {
  return name.replace(/\D/g, "");
}

function lettersOf(name: string): string {
  return [...name.toLowerCase()].sort().join("");
}
