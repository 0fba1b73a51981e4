// The store compares patterns when it applies logged commits, so the results of this file must never change. That is also why it
// uses no Unicode properties, which depend on the version of Node.js. Users see only the groups of error-group.ts.

/** How many characters of an error count, and how many a pattern has at most. */
const READ_LENGTH = 4_000;
const PATTERN_LENGTH = 200;

/** The characters between spaces, quotes and brackets. */
export const CHUNK = /[^ <>"'`(),;[\]{}]+/g;
const WORD = /[\w-]+/g;
const IPV6 = /^[0-9a-f]*(?::[0-9a-f]*){2,}\.?$/i;
/** Three labels or more. The last must be a usual one, since a path of properties looks alike. */
const HOST = /^(?:[a-z\d-]+\.){2,}(?:com|net|org|dev|app|internal|local|[a-z]{2})(?::\d+)?[.:]?$/;
/** Placeholders with only punctuation between them, as are left of a time, an IP address or a list. */
const RUN = /\+?\*(?:[ .:,/+=]*\*)*=*/g;

/** An error's text with `*` in place of its numbers, ids and addresses, on one line of up to 200 characters. */
export function errorPatternOf(error: string): string {
  const [name, message] = splitName(oneLine(error));
  const pattern = shortened((name + maskIds(message)).trim()) || "*";
  // A placeholder or the cut may have made another word look like an id. No pass lengthens a text that is not empty.
  return pattern === error ? pattern : errorPatternOf(pattern);
}

/** The start of an error, with one space for each run of white space. */
export function oneLine(error: string): string {
  return error.slice(0, READ_LENGTH).replace(/[\s\0]+/g, " ");
}

/** The name with which an error begins, if any, and the rest. A name such as "S3Error" is no id. */
export function splitName(line: string): [name: string, message: string] {
  const [name = ""] = /^[A-Z]\w{0,80}(?=:)/.exec(line) ?? [];
  return [name, line.slice(name.length)];
}

/** Puts `*` in place of numbers, ids and addresses. */
export function maskIds(text: string): string {
  return text.replace(CHUNK, mask).replace(RUN, "*");
}

function mask(chunk: string): string {
  const isAddress = chunk.includes("@") || chunk.includes("://") || IPV6.test(chunk) || HOST.test(chunk);
  return isAddress ? "*" : chunk.replace(WORD, (word) => (isId(word) ? "*" : word));
}

/** Whether a word has a digit, or else is hexadecimal or mixes the cases as random letters do. */
function isId(word: string): boolean {
  if (/\d/.test(word)) return true;
  if (word.length < 8) return false;
  if (/^(?:[a-z]+_)?[a-f-]{8,}$/.test(word)) return true;
  const letters = word.replace(/^[a-z]+_|[_-]/g, "");
  const capitals = letters.replace(/[a-z]/g, "").length;
  return letters.length >= 10 && capitals >= letters.length / 4 && capitals < letters.length;
}

/** Cuts between chunks if it can, and leaves no half of a surrogate pair. */
function shortened(text: string): string {
  const end = text.length <= PATTERN_LENGTH ? text.length : text.lastIndexOf(" ", PATTERN_LENGTH);
  const start = end > PATTERN_LENGTH / 2 || end === text.length ? text.slice(0, end) : cutChunk(text);
  return start.replace(/[\ud800-\udfff]/gu, "\ufffd");
}

function cutChunk(text: string): string {
  return text.slice(0, PATTERN_LENGTH).replace(/[\w:. -]+$/, "");
}
