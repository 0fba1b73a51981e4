import type { StateReader } from "../../../../machine/state-machine.ts";
import { nameOf } from "../../common/object-names.ts";
import { historyKey, historyPrefix, integerAt, objectHistoryPrefix, sortable } from "../keys.ts";
import type { HistoryPage, HistoryQuery, StoredEntry } from "./format.ts";
import { ledgerIn, lengthOf, logOf, tombstonesIn } from "./records.ts";

/** How many entries one answer reads, and how many characters of them. It reads at least one. */
const PAGE_ENTRIES = 256;
const PAGE_LENGTH = 1 << 20;

type Scope = Pick<HistoryQuery, "class" | "id" | "reverse">;

export function readHistoryPage(state: StateReader, query: HistoryQuery): HistoryPage {
  const ledger = ledgerIn(state);
  const { last, gaps, erasures } = ledger;
  const { dropped, skewMs } = logOf(state, query.class);
  const { id, from = Number.NEGATIVE_INFINITY, to = Number.POSITIVE_INFINITY } = query;
  const tombstoneOf = tombstonesIn(state, ledger);
  const erasedUpTo = (erased: string) => (tombstoneOf(nameOf(query.class, erased))?.[1] ?? 1) - 1;
  let after = Math.max(query.after ?? 0, dropped, id === undefined ? 0 : erasedUpTo(id));
  let upTo = Math.min(query.upTo ?? last, last);
  if (query.from !== undefined) after = bisect(state, query, after, upTo, from - skewMs);
  if (query.to !== undefined) upTo = bisect(state, query, after, upTo, to + skewMs);

  const entries: HistoryPage["entries"][number][] = [];
  let [count, length] = [0, 0];
  for (const [position, entry] of entriesIn(state, query, after, upTo)) {
    if (entry[1] >= from && entry[1] < to && position > erasedUpTo(entry[0])) entries.push([position, entry]);
    length += lengthOf(entry);
    if (++count === PAGE_ENTRIES || length >= PAGE_LENGTH)
      return { entries, next: position, last, gaps, erasures, dropped };
  }
  return { entries, next: undefined, last, gaps, erasures, dropped };
}

/** The rows of a class's or an object's entries whose position is above `after`, and at most `upTo`. Hidden ones too. */
export function* entriesIn(
  state: StateReader,
  { class: className, id, reverse }: Scope,
  after: number,
  upTo: number,
): Generator<readonly [position: number, entry: StoredEntry]> {
  if (after >= upTo) return;
  const prefix = id === undefined ? historyPrefix(className) : objectHistoryPrefix(nameOf(className, id));
  const range = { from: prefix + sortable(after + 1), to: prefix + sortable(upTo + 1), reverse };
  for (const [key, value] of state.entries(range)) {
    const position = integerAt(key, prefix.length);
    yield [position, (id === undefined ? value : state.get(historyKey(className, position))) as StoredEntry];
  }
}

/**
 * Finds a position at which the entries' times cross `time`: the entry there is earlier, and the next one is not. Clocks
 * can go back, so there may be several. But times fall by at most `skewMs`, which callers allow for.
 */
function bisect(state: StateReader, { class: className, id }: Scope, after: number, upTo: number, time: number) {
  let [low, high] = [after, upTo];
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2);
    const [next] = entriesIn(state, { class: className, id }, middle, high);
    if (next !== undefined && next[1][1] < time) low = next[0];
    else high = middle;
  }
  return low;
}
