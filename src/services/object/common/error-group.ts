import { CHUNK, maskIds, oneLine, splitName } from "./error-pattern.ts";

/** How many characters a group has at most. */
const GROUP_LENGTH = 200;

/** An absolute path in quotes, which may have spaces. */
const QUOTED_PATH = /(?<=['"])(?:[A-Z]:)?[\\/][^'"]+(?=['"])/g;
/** A chunk that begins with a slash, has two, or ends with a file's extension after one. "text/html" is none. */
const PATH = /^[.~]*[\\/].|[\\/].*[\\/]|[\\/][^\\/]*\.[a-z]\w*[.:]?$/i;
const DURATION = /\b\d[\d.]{0,20} (?:ms|s|(?:millisecond|second|sec|minute|min|hour|day)s?)\b/gi;

/** Only the word before a number tells a status code from an id or an amount. */
const STATUS = new RegExp(
  String.raw`((?:(?<=(?:status|(?:status|error|response|exit|with)[ _]?code)[ :="'([]{1,4})\d{1,3}` +
    String.raw`|(?<=(?:http(?:/[\d.*]{1,3})?|\bcode|error|exception|failed|response|responded|returned|answered|received|status was|\bgot|\bwith)[ :="'([]{1,4})[45]\d\d` +
    String.raw`)(?![\w@]|[.,:-]\d))`,
  "i",
);

/**
 * The one grouping of errors, for health, logs, counts and filters: the text with `*` in place of its numbers, ids, addresses,
 * paths and durations, on one line of up to 200 characters. Status codes stay, since they tell causes apart. A group is its own
 * group.
 */
export function errorGroupOf(error: string): string {
  // A placeholder or the cut may have made another word look like an id. No pass lengthens a text that is not empty.
  const group = normalized(error);
  return group === error ? group : errorGroupOf(group);
}

function normalized(error: string): string {
  const [name, message] = splitName(oneLine(error));
  const text = message
    .replace(QUOTED_PATH, "*")
    .replace(CHUNK, (chunk) => (PATH.test(chunk) ? "*" : chunk))
    .replace(DURATION, "*");
  // The odd parts are the status codes.
  const parts = (name + text).split(STATUS).map((part, at) => {
    if (at === 0) return name + maskIds(part.slice(name.length));
    return at % 2 === 1 ? part : maskIds(part);
  });
  return parts.join("").trim().slice(0, GROUP_LENGTH).toWellFormed() || "*";
}
