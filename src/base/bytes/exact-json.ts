/** The start of a number with 16 digits or an exponent, or of -0. A match inside a string only costs time. */
const DELICATE_NUMBER = /(?:^|[:,[])\s*(?:-?\d{16}|-?[\d.]+e|-0)/i;

/**
 * Like `JSON.parse`, but a number that a double may not hold is whatever `parseNumber` makes of its text.
 *
 * Only a text with such a number gets a reviver, which makes the parser several times slower.
 * @param text must not be nested deeper than the stack allows; see {@link extentOf}.
 * @param parseNumber must agree with `Number` for every other number.
 * @throws SyntaxError if the text is not JSON.
 */
export function parseExactJson(text: string, parseNumber: (text: string) => number | bigint): unknown {
  if (!DELICATE_NUMBER.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_name, value: unknown, context?: { source: string }) =>
    typeof value === "number" ? parseNumber(context?.source as string) : value,
  );
}

/**
 * Measures the first object or array from `start` on. It only matches brackets: a parser checks the rest.
 * @returns the index after it, or the text's length if it does not end; and its deepest nesting, which is 1 for `{}`.
 */
export function extentOf(text: string, start: number): { end: number; depth: number } {
  let open = 0;
  let depth = 0;
  for (let at = start; at < text.length; at++) {
    const char = text[at];
    if (char === '"') at = closingQuote(text, at);
    else if (char === "{" || char === "[") depth = Math.max(depth, ++open);
    else if ((char === "}" || char === "]") && --open === 0) return { end: at + 1, depth };
  }
  return { end: text.length, depth };
}

/** The index of the quote that ends the string which begins at `start`; the text's length if there is none. */
export function closingQuote(text: string, start: number): number {
  let end = text.indexOf('"', start + 1);
  while (end !== -1 && isEscaped(text, end)) end = text.indexOf('"', end + 1);
  return end === -1 ? text.length : end;
}

/** Whether an odd number of backslashes comes before the character at `at`. */
function isEscaped(text: string, at: number): boolean {
  let before = at - 1;
  while (text[before] === "\\") before--;
  return (at - 1 - before) % 2 === 1;
}
