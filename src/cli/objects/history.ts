import { parseTime } from "../../base/time/parse-time.ts";
import { serialize } from "../../encoding/values/copy.ts";
import type { Json } from "../../encoding/values/format.ts";
import { storedEntries } from "../../services/object/data/history-lines.ts";
import { STAND_INS } from "../../services/object/data/stand-ins.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import { decodeEntry, type FieldChange, type HistoryEntry } from "../../services/object/history/entry.ts";
import { continuedAfter, type HistoryQuery, type StoredEntry } from "../../services/object/store/history/format.ts";
import { integer, parseFlag } from "../../tools/text/parsers.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { jsonOf, printable } from "./printable.ts";
import type { QueryValues } from "./query.ts";
import { type Hint, historiesOf, inText, sharedInText } from "./show.ts";

/** The options of `flotilla objects` that `--history` reads. */
export interface HistoryValues extends QueryValues {
  readonly field?: readonly string[];
  readonly by?: string;
}

/** All output is held in memory before it is printed. */
const DEFAULT_LIMIT = 1_000;

/** The entries that `--history` is to show. */
export interface HistoryView {
  readonly query: Omit<HistoryQuery, "ask">;
  readonly fields: readonly string[] | undefined;
  readonly by: string | undefined;
  readonly limit: number;
}

/** @throws UsageError. */
export function parseHistoryView([className = "", id]: readonly string[], values: HistoryValues): HistoryView {
  const { field: fields, by, reverse } = values;
  const time = (name: "from" | "to") => {
    try {
      return values[name] === undefined ? undefined : parseTime(`--${name}`, values[name]);
    } catch (error) {
      throw new UsageError(`objects: ${printable((error as Error).message)}`);
    }
  };
  const count = (name: "after" | "limit", lowest: number) =>
    values[name] === undefined ? undefined : parseFlag(name, values[name], integer(lowest, Number.MAX_SAFE_INTEGER));
  const after = count("after", 0);
  const all = { class: className, id, from: time("from"), to: time("to"), reverse };
  const query = after === undefined ? all : continuedAfter(all, after);
  return { query, fields, by, limit: count("limit", 1) ?? DEFAULT_LIMIT };
}

/** A page of the history of a class or an object. @throws Error if the class has none. */
export async function* showHistory(
  stored: StoredObjects,
  view: HistoryView,
  isJson: boolean,
): AsyncGenerator<string | Hint> {
  const { query, fields, limit } = view;
  const history = (await historiesOf(stored)).find((one) => one.class === query.class);
  if (history === undefined) {
    const advice = "declare `static history = true` in it, or leave out the class and --history to see the classes";
    throw new Error(`the class ${jsonOf(query.class)} has no history; ${advice}`);
  }
  if (isJson) yield '{"entries":[';
  let [count, last, hasMore] = [0, 0, false];
  for await (const [position, storedEntry] of storedEntries(stored, query)) {
    const entry = select(view, position, storedEntry);
    if (entry === undefined) continue;
    hasMore = count === limit;
    if (hasMore) break;
    const whole = fields || !storedEntry[4] ? entry : decodeEntry(query.class, position, storedEntry, STAND_INS);
    yield isJson ? (count === 0 ? "" : ",") + entryInJson(whole) : entryInText(query.class, entry, whole.changes);
    [count, last] = [count + 1, position];
  }
  if (isJson) yield `]${hasMore ? `,"next":${last}` : ""}}\n`;
  if (count === 0) yield { hint: `no entry matches${fields ? ". --field takes whole fields, not paths" : ""}` };
  if (hasMore) yield { hint: `more entries follow; raise --limit, or for the next page add: --after ${last}` };
  else if (!history.isRecorded) yield { hint: `the changes of ${query.class} are not being recorded` };
  if (history.dropped > (query.after ?? 0))
    yield { hint: `the entries of ${query.class} up to position ${history.dropped} have expired or were dropped` };
}

/**
 * The entry with only what the call has changed in the wanted fields; undefined if it does not match. An erasure matches
 * every field, since it explains why earlier entries are missing.
 */
function select({ query, fields, by }: HistoryView, position: number, stored: StoredEntry) {
  const entry = decodeEntry(query.class, position, stored, STAND_INS, true);
  if (by !== undefined && entry.by !== by) return undefined;
  if (fields === undefined || entry.kind === "erased") return entry;
  const changes = entry.changes.filter(({ path }) => fields.includes(path[0]));
  return changes.length > 0 ? { ...entry, changes } : undefined;
}

function encoded(value: unknown): Json[] {
  return JSON.parse(serialize(value, "changes", STAND_INS));
}

function entryInJson(entry: HistoryEntry): string {
  const [changes, ...shared] = encoded(entry.changes);
  return jsonOf({ ...entry, changes, ...(shared.length > 0 && { shared }) });
}

/** @param all the entry's changes, with the unchanged fields of an object's first entry. */
function entryInText(className: string, entry: HistoryEntry, all: readonly FieldChange[]): string {
  const { at, position, id, kind, by, call, changes } = entry;
  const caller = call.class === className && call.id === id ? "" : ` of ${call.class} ${jsonOf(call.id)}`;
  const origin = `${by === undefined ? "" : ` by ${jsonOf(by)}`} in ${printable(call.method)}()${caller}`;
  const changed = new Set(changes.map(({ path }) => path[0]));
  const lines = [
    `${at.toISOString()}  ${className} ${jsonOf(id)} ${kind}${origin}, position ${position}`,
    ...changes.map((change) => `${pathInText(change)}: ${side(change, "before")} -> ${side(change, "after")}`),
    ...all
      .filter(({ path }) => !changed.has(path[0]))
      .map((one) => `${pathInText(one)} (unchanged): ${side(one, "before")}`),
  ];
  return `${lines.join("\n").replaceAll("\n", "\n  ")}\n`;
}

function pathInText({ path: [field, ...key] }: FieldChange): string {
  return printable(field) + key.map((one) => `[${valueInText(one)}]`).join("");
}

function side(change: FieldChange, name: "before" | "after"): string {
  return name in change ? valueInText(change[name]) : change.isOmitted ? "(too large or absent)" : "(absent)";
}

function valueInText(value: unknown): string {
  const [json, ...shared] = encoded(value);
  return `${inText(json)}\n${sharedInText(shared)}`.trimEnd();
}
