import { inspectShort } from "../inspect-short.ts";
import { ednOf, readEdn, readEntries, skipEdn } from "./edn.ts";
import { type HistoryItem, show, toFields } from "./fields.ts";
import { readLog } from "./jepsen-log.ts";
import { readMembers } from "./json.ts";
import { invalidAt, Scanner } from "./scanner.ts";

/**
 * A notation of history files. Commas between items are ignored, since a line that was copied out of a list ends with
 * one.
 */
interface Notation {
  /** Moves to the next value. */
  skip(scanner: Scanner): void;
  /** Reads the names and values of the item that begins here. */
  read(scanner: Scanner): readonly (readonly [name: string, value: unknown])[];
  /** The brackets that may enclose a list of items: each opening one with its closing one. */
  readonly lists: Readonly<Record<string, string>>;
}

const JSON_NOTATION: Notation = {
  skip: (scanner) => scanner.skipSpace(true),
  read: readMembers,
  lists: { "[": "]" },
};

const EDN_NOTATION: Notation = {
  skip: skipEdn,
  read(scanner) {
    // An EDN record has its type in front, such as #jepsen.history.Op{}.
    scanner.match(/#[\w.]+\s*(?=\{)/y);
    if (scanner.next === "{") return readEntries(scanner).map(([name, value]) => [ednOf(name), value]);
    const { line } = scanner;
    throw invalidAt(line, `expected a map, got ${show(readEdn(scanner))}`);
  },
  lists: { "[": "]", "(": ")" },
};

/**
 * Reads the items of a history. The text may be JSON or EDN, with the items one after another or in a list, or a log of
 * Jepsen.
 * @throws RaftError `ERR_INVALID_HISTORY`, naming the line that cannot be read.
 */
export function readItems(text: string): Iterable<HistoryItem> {
  const scanner = new Scanner(text);
  skipEdn(scanner);
  const isList = scanner.take("[") || scanner.take("(");
  skipEdn(scanner);
  if (scanner.match(/(?:#[\w.]+\s*)?\{[\s,]*:/y) !== undefined) return readAll(text, EDN_NOTATION);
  if (scanner.next === "{" || scanner.isAtEnd) return readAll(text, JSON_NOTATION);
  const log = readLog(text);
  if (log !== undefined) return log;
  if (isList) return readAll(text, JSON_NOTATION);
  throw invalidAt(scanner.line, `expected JSON, Jepsen's EDN or its log, got ${inspectShort(scanner.rest)}`);
}

function* readAll(text: string, { skip, read, lists }: Notation): Generator<HistoryItem> {
  const scanner = new Scanner(text);
  let end: string | undefined;
  for (;;) {
    skip(scanner);
    const { line, next } = scanner;
    if (end === undefined) {
      if (scanner.isAtEnd) return;
      end = lists[next];
      if (end !== undefined) {
        scanner.at++;
        continue;
      }
    } else if (scanner.take(end)) {
      end = undefined;
      continue;
    }
    yield { line, fields: toFields(read(scanner)) };
  }
}
