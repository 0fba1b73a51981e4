import { inspectShort } from "../inspect-short.ts";
import { readEdn } from "./edn.ts";
import type { HistoryItem } from "./fields.ts";
import { invalidAt, Scanner } from "./scanner.ts";

/**
 * An event as `jepsen.util` logs it, and as history.txt has it: process, type, function and value, separated by tabs,
 * and then the error if there was one. The text in front of it depends on the logger's version.
 */
const EVENT =
  /^(?:.*\bjepsen\.util\b[^\S\n]*[:-]?[^\S\n]*)?(\d+|:?[a-z][\w-]*)[^\S\n]+:(invoke|ok|fail|info)[^\S\n]+(:\S+)/m;

/**
 * Reads the events in a log of Jepsen, or in its history.txt. Other lines of a log are skipped.
 * @returns undefined if the text has no event.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line, if a value cannot be read.
 */
export function readLog(text: string): Iterable<HistoryItem> | undefined {
  return EVENT.test(text) ? readLines(text, text.includes("jepsen.util")) : undefined;
}

function* readLines(text: string, isLog: boolean): Generator<HistoryItem> {
  let line = 0;
  for (let at = 0; at < text.length; ) {
    const newline = text.indexOf("\n", at);
    const end = newline === -1 ? text.length : newline;
    const content = text.slice(at, end);
    at = end + 1;
    line++;
    const [found, process = "", type, f = ""] = EVENT.exec(content) ?? [];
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

function valueAfter(found: string, content: string, line: number): unknown {
  const scanner = new Scanner(content, line);
  scanner.at = found.length;
  return readEdn(scanner);
}

/** A process that is a number is a client. Others, such as the nemesis, have names. */
function toProcess(text: string): unknown {
  return /^\d/.test(text) ? readEdn(new Scanner(text)) : { edn: text };
}
