import type { StateRecord } from "../../../machine/offers.ts";
import { hashOf } from "../common/ids.ts";
import { nameOf } from "../common/object-names.ts";
import {
  continuedAfter,
  type EntryBody,
  type HistoryPage,
  type HistoryQuery,
  type HistoryStatus,
  OMITTED,
  type StoredChange,
  type StoredEntry,
} from "../store/history/format.ts";
import { latestEntryKey, OBJECT_HISTORY_PREFIX } from "../store/keys.ts";
import type { ChangeLine, EntryLine, HistoryLine, ObjectLine } from "./lines.ts";
import { addressOf } from "./object-line.ts";
import type { StoredObjects } from "./stored-objects.ts";

/** The setting of each class that has one, followed by its entries. */
export async function* historyLines(
  stored: StoredObjects,
  { logs, recorded }: HistoryStatus,
): AsyncGenerator<HistoryLine | EntryLine> {
  for (const { class: className, keepMs, dropped } of logs) {
    const isRecorded = recorded.includes(className);
    if (isRecorded || keepMs !== null || dropped > 0)
      yield { type: "history", class: className, isRecorded, keepMs, dropped };
    for await (const entry of storedEntries(stored, { class: className })) yield entryLine(className, ...entry);
  }
}

/** The entries that readers see. The store may still have the rows of erased and dropped ones. */
export async function* storedEntries(
  stored: StoredObjects,
  first: Omit<HistoryQuery, "ask">,
): AsyncGenerator<HistoryPage["entries"][number]> {
  for (let query = first; ;) {
    const { entries, next } = await stored.ask<HistoryPage>({ ask: "history", ...query });
    yield* entries;
    if (next === undefined) return;
    query = continuedAfter(query, next);
  }
}

/**
 * Adds to the line of each recorded object the entry that has led to its present fields, if that is known and kept.
 * @param lines in the order of the store's keys. The records of entries have the same order, so it holds one page of them.
 */
export async function* withLatestEntries(
  stored: StoredObjects,
  { logs, recorded }: HistoryStatus,
  lines: AsyncIterable<ObjectLine>,
): AsyncGenerator<ObjectLine> {
  const floors = new Map(logs.map((log) => [log.class, Math.max(log.since, log.dropped)]));
  const valueAt = ascendingLookup(stored.records(OBJECT_HISTORY_PREFIX));
  for await (const line of lines) {
    const position = recorded.includes(line.class) && (await valueAt(latestEntryKey(nameOf(line.class, line.id))));
    const isKept = typeof position === "number" && position > (floors.get(line.class) ?? 0);
    yield isKept ? { ...line, latestEntry: { position, hash: hashOfFields(line) } } : line;
  }
}

/** Returns a function that looks up the values of ascending keys, in one pass over the pages. */
function ascendingLookup(pages: AsyncIterable<readonly StateRecord[]>): (key: string) => Promise<unknown> {
  const iterator = pages[Symbol.asyncIterator]();
  let page: readonly StateRecord[] | undefined = [];
  let at = 0;
  return async (key) => {
    while (page !== undefined) {
      const record = page[at];
      if (record === undefined) [page, at] = [(await iterator.next()).value, 0];
      else if (record[0] < key) at++;
      else return record[0] === key ? record[1] : undefined;
    }
    return undefined;
  };
}

export function hashOfFields({ fields, shared = [] }: ObjectLine): string {
  return hashOf(JSON.stringify([fields, shared]));
}

function entryLine(className: string, position: number, [id, at, kind, body, baseline]: StoredEntry): EntryLine {
  const [by, caller, method, changes, version, obstacle]: EntryBody = JSON.parse(body);
  return {
    type: "entry",
    class: className,
    id,
    position,
    at,
    kind,
    ...(by !== null && { by }),
    call: { ...(caller !== null && addressOf(caller)), method },
    changes: changes.map(changeLine),
    ...(version !== undefined && { version }),
    ...(obstacle !== undefined && { obstacle }),
    ...(baseline !== undefined && { baseline: JSON.parse(baseline).map(changeLine) }),
  };
}

function changeLine([field, before, after, ...key]: StoredChange): ChangeLine {
  const sides = Object.entries({ before, after }).flatMap(([side, copy]) => {
    if (copy === null || copy === OMITTED) return [];
    const [value, ...shared] = copy;
    return [[side, value], ...(shared.length > 0 ? [[`${side}Shared`, shared]] : [])];
  });
  const isOmitted = before === OMITTED || after === OMITTED;
  return { path: [field, ...key], ...Object.fromEntries(sides), ...(isOmitted && { isOmitted }) };
}
