import type { Json } from "../../../encoding/values/format.ts";
import type { StateRecord } from "../../../machine/offers.ts";
import { quote } from "../common/limits.ts";
import { nameOf } from "../common/object-names.ts";
import { numberOf } from "../store/events/positions.ts";
import {
  type ClassLog,
  type EntryBody,
  type Ledger,
  OMITTED,
  type StoredChange,
  type StoredEntry,
  type StoredValue,
} from "../store/history/format.ts";
import { EMPTY_LEDGER, emptyLog, withEntry } from "../store/history/records.ts";
import { CLASS_LOG_PREFIX, historyKey, LEDGER, latestEntryKey, objectHistoryKey } from "../store/keys.ts";
import { hashOfFields } from "./history-lines.ts";
import type { ChangeLine, EntryLine, HeaderLine, HistoryLine, ObjectLine } from "./lines.ts";

/**
 * The part of `LineRecords` that rebuilds the history of objects. Its methods throw an Error that says what is wrong.
 *
 * An object gets a `latestEntryKey` only if its fields are unedited and its latest entry is present. Without one, its next
 * entry has every field, so that its entries add up again.
 */
export class HistoryRecords {
  readonly #ledger: Ledger;
  readonly #recorded: string[] = [];
  readonly #logs = new Map<string, ClassLog>();
  readonly #latest = new Map<string, number>();

  constructor({ lastEntry = 0, entryGaps = [] }: HeaderLine) {
    this.#ledger = { ...EMPTY_LEDGER, last: lastEntry, gaps: entryGaps };
    const [, after = 0] = entryGaps.at(-1) ?? [];
    if (after > lastEntry) throw new Error(`entryGaps: one ends at ${after}, after lastEntry; remove it`);
  }

  /** Must precede `rowsOfLine`, which consumes the line. */
  noteObject(line: ObjectLine): void {
    const { latestEntry } = line;
    if (latestEntry && latestEntry.hash === hashOfFields(line))
      this.#latest.set(nameOf(line.class, line.id), latestEntry.position);
  }

  setting({ class: className, isRecorded, keepMs, dropped }: HistoryLine): StateRecord[] {
    if (this.#logs.has(className))
      throw new Error(`an earlier line has the history of ${quote(className)}, or one of its entries`);
    this.#checkPosition("dropped", dropped);
    this.#logs.set(className, { ...emptyLog(className), keepMs, last: dropped, dropped, swept: dropped });
    if (isRecorded) this.#recorded.push(className);
    return [];
  }

  entry({
    class: className,
    id,
    position,
    at,
    kind,
    by,
    call,
    changes,
    baseline,
    version,
    obstacle,
  }: EntryLine): StateRecord[] {
    const log = this.#logs.get(className) ?? emptyLog(className);
    this.#checkPosition("position", position);
    if (position <= log.last) {
      const rule = "the entries of a class ascend, and begin above its `dropped`";
      throw new Error(`position: expected more than ${log.last}, got ${position}; ${rule}`);
    }
    this.#logs.set(className, withEntry(log, position, at));
    const object = nameOf(className, id);
    const caller = call.class === undefined ? null : nameOf(call.class, call.id ?? "");
    const items = [by ?? null, caller, call.method, changes.map(storedChange)] satisfies EntryBody;
    const body = JSON.stringify([...items, ...[version, obstacle].filter((item) => item !== undefined)]);
    const entry: StoredEntry = baseline
      ? [id, at, kind, body, JSON.stringify(baseline.map(storedChange))]
      : [id, at, kind, body];
    const records: StateRecord[] = [
      [historyKey(className, position), entry],
      [objectHistoryKey(object, position), 0],
    ];
    return this.#latest.get(object) === position ? [...records, [latestEntryKey(object), position]] : records;
  }

  end(): StateRecord[] {
    if (this.#ledger.last === 0 && this.#logs.size === 0) return [];
    const logs = Array.from(this.#logs, ([className, log]): StateRecord => [CLASS_LOG_PREFIX + className, log]);
    return [...logs, [LEDGER, { ...this.#ledger, recorded: this.#recorded } satisfies Ledger]];
  }

  #checkPosition(property: string, position: number): void {
    const { last, gaps } = this.#ledger;
    if (position > last) throw new Error(`${property}: ${position} is above lastEntry in the header, which is ${last}`);
    if (numberOf(gaps, position) === undefined)
      throw new Error(`${property}: ${position} lies in one of the entryGaps in the header`);
  }
}

function storedChange({ path: [field, ...key], isOmitted, ...sides }: ChangeLine): StoredChange {
  const copy = (value: Json, shared: readonly Json[] = []): StoredValue =>
    value !== undefined ? [value, ...shared] : isOmitted ? OMITTED : null;
  return [field, copy(sides.before, sides.beforeShared), copy(sides.after, sides.afterShared), ...key];
}
