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
} from "../history/log/format.ts";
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
  for (let query = first; ; ) {
    const { entries, next } = await stored.ask<HistoryPage>({ ask: "history", ...query });
    yield* entries;
    if (next === undefined) return;
    query = continuedAfter(query, next);
  }
}

/** By object, the position of the entry that has led to its present fields, if that is known and kept. */
export async function latestEntries(stored: StoredObjects, { logs, recorded }: HistoryStatus) {
  const positions = new Map<string, number>();
  for (const { class: className, since, dropped } of logs.filter((log) => recorded.includes(log.class))) {
    for await (const page of stored.records(OBJECT_HISTORY_PREFIX + nameOf(className, ""))) {
      for (const [key, position] of page as readonly (readonly [string, number])[]) {
        const object = key.slice(OBJECT_HISTORY_PREFIX.length, key.indexOf("\0"));
        if (key === latestEntryKey(object) && position > Math.max(since, dropped)) positions.set(object, position);
      }
    }
  }
  return positions;
}

export function hashOfFields({ fields, shared = [] }: ObjectLine): string {
  return hashOf(JSON.stringify([fields, shared]));
}

function entryLine(className: string, position: number, [id, at, kind, body, baseline]: StoredEntry): EntryLine {
  const [by, caller, method, changes]: EntryBody = JSON.parse(body);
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
