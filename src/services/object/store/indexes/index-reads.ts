import type { StateReader } from "../../../../machine/state-machine.ts";
import { definitionText, isSameIndex } from "../../classes/index-definition.ts";
import { MAX_FOUND_LENGTH } from "../../common/limits.ts";
import { DUPLICATE, entryPrefix, problemPrefix } from "../keys.ts";
import type { FindQuery, FoundPage, Holders, IndexRange, IndexRefusal, StoredIndex, Version } from "../protocol.ts";
import { EntryReader } from "./entry-reader.ts";
import { buildProgress, findIndex, indexesIn } from "./indexes.ts";

/** A step that reads objects ends after this many entries, or once it has read this many characters. */
export const STEP_ENTRIES = 1_000;
export const STEP_LENGTH = 1 << 20;
/** How many problems a refusal describes. */
const MAX_EXAMPLES = 10;
/** How many duplicates of one key an answer lists. */
const MAX_DUPLICATES = 32;

export function find(state: StateReader, query: FindQuery, version: Version): FoundPage | IndexRefusal {
  const index = usableIndex(state, query);
  if ("refusal" in index) return index;
  const { ask, from, to, reverse, limit, select, filter } = query;
  const prefix = entryPrefix(index.id);
  const items: FoundPage["items"][number][] = [];
  let [read, length, last] = [0, 0, ""];
  for (const [key, value] of state.entries({ from: prefix + from, to: prefix + to, reverse })) {
    if (items.length === limit || read++ === STEP_ENTRIES || length >= STEP_LENGTH) return { items, last, version };
    const id = value as string;
    last = key.slice(prefix.length);
    const reader = new EntryReader(state, index, last, id);
    const passes = filter === undefined || reader.test(filter);
    if (typeof passes === "object") return { refusal: "list", id, path: passes.list };
    if (!passes) {
      length += reader.length;
      continue;
    }
    const text = select?.length === 0 ? "[0,{}]" : reader.object.textOf(select, MAX_FOUND_LENGTH);
    if (text === undefined) return { refusal: "too large", id };
    items.push(ask === "search" ? [id, text, last] : [id, text]);
    length += filter === undefined ? text.length : reader.length;
  }
  return { items, last: undefined, version };
}

export function readHolders(state: StateReader, keys: readonly string[], version: Version): Holders {
  const ids = keys.map((key) => (state.get(key) as string | undefined) ?? null);
  const faulty = ids.some((id) => id !== null) ? indexesIn(state).filter(({ problems }) => problems !== 0) : [];
  if (faulty.length === 0) return { version, ids };
  return { version, ids, duplicates: keys.map((key) => duplicatesOf(state, faulty, key)) };
}

function duplicatesOf(state: StateReader, indexes: readonly StoredIndex[], entry: string): string[] {
  const index = indexes.find(({ id }) => entry.startsWith(entryPrefix(id)));
  if (index === undefined) return [];
  const prefix = problemPrefix(index.id) + DUPLICATE + entry.slice(entryPrefix(index.id).length);
  const ids: string[] = [];
  for (const [, problem] of state.entries({ prefix })) if (ids.push((problem as [string])[0]) === MAX_DUPLICATES) break;
  return ids;
}

/** The first problems of an index: the id of an object, and what is wrong with its key or which object has it too. */
function examplesOf(state: StateReader, { id }: StoredIndex) {
  const prefix = problemPrefix(id);
  const examples: { id: string; problem?: string; other?: string }[] = [];
  for (const [key, value] of state.entries({ prefix })) {
    const [object, detail] = value as [string, string];
    const isDuplicate = key.startsWith(prefix + DUPLICATE);
    const what = isDuplicate ? { other: state.get(entryPrefix(id) + detail) as string } : { problem: detail };
    if (examples.push({ id: object, ...what }) === MAX_EXAMPLES) break;
  }
  return examples;
}

/** The index of a query, if it can answer. */
export function usableIndex(
  state: StateReader,
  { class: className, index: name, depth, declared }: IndexRange,
): StoredIndex | IndexRefusal {
  const all = indexesIn(state);
  const index = findIndex(all, className, name);
  if (index === undefined) {
    const names = all.flatMap((other) => (other.class === className && other.phase !== "dropping" ? [other.name] : []));
    return { refusal: "unknown", names };
  }
  if (declared && !isSameIndex(index, declared)) return { refusal: "redefined", definition: definitionText(index) };
  if (depth > index.fields.length) return { refusal: "too deep", fields: index.fields };
  if (index.phase === "building") return { refusal: "building", visited: index.visited, progress: buildProgress(all) };
  return index.problems === 0
    ? index
    : { refusal: "faulty", count: index.problems, examples: examplesOf(state, index) };
}
