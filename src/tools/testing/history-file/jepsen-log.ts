import { inspectShort } from "../inspect-short.ts";
import { readEdn } from "./edn.ts";
import type { HistoryItem } from "./fields.ts";
import { invalidAt, Scanner } from "./scanner.ts";

/**
 * An event as `jepsen.util` or `jepsen.print` logs it, and as history.txt has it: process, type, function and value,
 * separated by tabs, and then the error if there was one. The text in front of it depends on the logger's version.
 */
const EVENT =
  /^(?:.*\bjepsen\.(?:util|print)\b[^\S\n]*[:-]?[^\S\n]*)?(\d+|:?[a-z][\w-]*)[^\S\n]+:(invoke|ok|fail|info)[^\S\n]+(:\S+)/m;
/** A line that is an event, or the remains of one. */
const LIKE_EVENT = /^\s*\d+(\t|\s+:[a-z]+\s+:|\s*$)|(^|\s):(invoke|ok|fail|info)\s+:|\t:(invoke|ok|fail|info)\b/;

/**
 * Reads the events in a log of Jepsen, or in its history.txt. Other lines of a log are skipped.
 * @returns undefined if the text has no event.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line, if a value cannot be read.
 */
export function readLog(text: string): Iterable<HistoryItem> | undefined {
  return EVENT.test(text) ? readLines(text, /jepsen\.(util|print)/.test(text)) : undefined;
}

function* readLines(text: string, isLog: boolean): Generator<HistoryItem> {
  for (const { line, content } of entriesOf(text, isLog)) {
    const [found, process = "", type, f = ""] = EVENT.exec(content.split("\n", 1)[0] as string) ?? [];
    if (found === undefined) {
      if (isLog || content.trim() === "") continue;
      throw invalidAt(
        line,
        `expected a process, :invoke, :ok, :fail or :info, and an operation, got ${inspectShort(content)}`,
      );
    }
    const fields = { process: toProcess(process), type, f };
    // The values of other events are not used, and may not be valid EDN.
    const isValueNeeded = type === "invoke" || type === "ok";
    yield { line, fields: isValueNeeded ? { ...fields, value: valueAfter(found, content, line) } : fields };
  }
}

/** Each line, with those that continue it: the indented ones of a value, or any of an error in history.txt. */
function* entriesOf(text: string, isLog: boolean): Generator<{ line: number; content: string }> {
  let entry = { line: 0, content: "" };
  let line = 0;
  let isEvent = false;
  let hasError = false;
  for (const [next] of text.matchAll(/(?<=^|\n)[^\n]*/g)) {
    line++;
    if (isEvent && (hasError || /^[ \t]/.test(next)) && !LIKE_EVENT.test(next)) entry.content += `\n${next}`;
    else {
      yield entry;
      entry = { line, content: next };
      isEvent = EVENT.test(next);
    }
    hasError = !isLog && entry.content.split("\t", 5).length === 5;
  }
  yield entry;
}

function valueAfter(found: string, content: string, line: number): unknown {
  const scanner = new Scanner(content, line);
  scanner.at = found.length;
  return readEdn(scanner);
}

/** A process that is a number is a client. Others, such as the nemesis, have names. */
function toProcess(text: string): unknown {
  return /^\d/.test(text) ? readEdn(new Scanner(text)) : { edn: text };
}
