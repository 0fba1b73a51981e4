import { inspect } from "node:util";
import type { DecodeError, HistoryEntry, PatchChange } from "../../../index.ts";
import type { AnyObjects, Fields } from "./app.ts";

/** How many of an object's latest entries are searched for a take-back. */
const MAX_SEARCHED = 1_000;

/** Up to `limit` entries between two positions, the latest first. One that cannot be decoded is represented by its error. */
export async function latestEntries(
  objects: AnyObjects,
  id: string,
  limit: number,
  below: number | undefined,
  above = 0,
): Promise<(HistoryEntry | DecodeError)[]> {
  const entries: (HistoryEntry | DecodeError)[] = [];
  while (entries.length < limit) {
    const before = entries.at(-1)?.position ?? below;
    try {
      for await (const entry of objects.history(id, { before, reverse: true, changedOnly: true }))
        if (entry.position <= above || entries.push(entry) === limit) break;
      break;
    } catch (error) {
      if ((error as DecodeError).code !== "ERR_UNDECODABLE") throw error;
      entries.push(error as DecodeError);
    }
  }
  return entries;
}

export function canTakeBack({ kind, changes }: HistoryEntry): boolean {
  return kind === "changed" && changes.length > 0 && !changes.some(({ isOmitted }) => isOmitted);
}

/** The changes whose path does not have the value on this side of them. */
export function differingFrom(
  fields: Fields,
  changes: readonly PatchChange[],
  side: "before" | "after",
): PatchChange[] {
  return changes.filter((change) => textOf(valueAt(fields, change.path)) !== textOf(change[side]));
}

/** The latest take-back after a position that has made exactly these changes. */
export async function findTakeBack(
  objects: AnyObjects,
  id: string,
  position: number,
  changes: readonly PatchChange[],
): Promise<HistoryEntry | undefined> {
  const textOfAll = (all: readonly PatchChange[]) =>
    textOf(new Set(all.map(({ path, before, after }) => textOf([path, before, after]))));
  const wanted = textOfAll(changes);
  for (const entry of await latestEntries(objects, id, MAX_SEARCHED, undefined, position))
    if ("kind" in entry && entry.isTakeBack && textOfAll(entry.changes) === wanted) return entry;
  return undefined;
}

/** @param path that of an entry's change: a field, and perhaps a key of its Map or Set. */
function valueAt(fields: Fields, [field, ...key]: readonly unknown[]): unknown {
  const whole = Object.hasOwn(fields, field as string) ? fields[field as string] : undefined;
  if (key.length === 0) return whole;
  if (whole instanceof Map) return whole.get(key[0]);
  return whole instanceof Set && whole.has(key[0]) ? true : undefined;
}

/** Equal values have equal texts, in any order of their keys. A patch compares more strictly, and has the last word. */
function textOf(value: unknown): string {
  return inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true });
}
