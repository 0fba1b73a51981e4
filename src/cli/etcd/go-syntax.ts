/** An integer literal of Go: hexadecimal, binary, octal or decimal, with single underscores between digits. */
const INTEGER = /^([+-]?)(0x(?:_?[\da-f])+|0b(?:_?[01])+|0o?(?:_?[0-7])+|0|[1-9](?:_?\d)*)$/i;

/** Parses an integer as Go's `flag` package does. @returns undefined if the text is not one. */
export function goInteger(text: string): number | undefined {
  const [, sign, digits] = INTEGER.exec(text.trim()) ?? [];
  if (digits === undefined) return undefined;
  const size = Number(digits.replaceAll("_", "").replace(/^0(?=\d)/, "0o"));
  return sign === "-" ? 0 - size : size;
}

/** Nanoseconds per unit. Go accepts both the micro sign and the Greek letter mu. */
const UNITS: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1e3,
  µs: 1e3,
  μs: 1e3,
  ms: 1e6,
  s: 1e9,
  m: 6e10,
  h: 36e11,
};
const TERM = new RegExp(`(\\d+\\.?\\d*|\\.\\d+)(${Object.keys(UNITS).join("|")})`, "gy");

/** Parses a duration such as 1m30s, as Go does. @returns whole nanoseconds; undefined if the text is not a duration. */
export function goDuration(text: string): number | undefined {
  const unsigned = text.trim().replace(/^[+-]/, "");
  if (unsigned === "0") return 0;
  const terms = [...unsigned.matchAll(TERM)];
  if (terms.length === 0 || terms.map(([term]) => term).join("") !== unsigned) return undefined;
  const size = terms.reduce((sum, [, count, unit = ""]) => sum + Math.trunc(Number(count) * (UNITS[unit] ?? 0)), 0);
  return text.trim().startsWith("-") ? 0 - size : size;
}

/** Parses a boolean as Go does, but in any letter case. @returns undefined if the text is not one. */
export function goBoolean(text: string): boolean | undefined {
  if (/^(?:1|t|true)$/i.test(text.trim())) return true;
  return /^(?:0|f|false)$/i.test(text.trim()) ? false : undefined;
}

/** Splits a comma-separated list. @returns undefined if it is empty. */
export function goList(text = ""): string[] | undefined {
  const items = text.split(",").flatMap((item) => item.trim() || []);
  return items.length === 0 ? undefined : items;
}
