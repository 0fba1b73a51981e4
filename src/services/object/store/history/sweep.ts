import { blindDelete } from "../../../../machine/built-in-writer.ts";
import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { classIn, idIn } from "../../common/object-names.ts";
import { eraseEvents, keptIn } from "../events/event-log.ts";
import { erasureKey, integerAt, LEDGER, objectHistoryKey, objectHistoryPrefix, tombstoneKey } from "../keys.ts";
import type { ClassLog, HistoryStatus, Ledger, StoredEntry, Tombstone } from "./format.ts";
import { entriesIn } from "./pages.ts";
import { ledgerIn, lengthOf, logsIn, removeEntry, saveLog, tombstonesIn } from "./records.ts";

/** The limits of one step: rows, and the characters that it reads. They are part of the command's meaning. */
const STEP_ROWS = 1_024;
const STEP_LENGTH = 4 << 20;

/**
 * Takes a bounded step of removing expired and dropped entries, and one of the pending erasures. Events have no index by
 * object, so one scan of all retained events serves the erasures that preceded it. Their entries are removed afterwards.
 */
export function sweepHistory(state: StateWriter, now: number): void {
  const due = logsIn(state).find((log) => nextExpiryOf(state, log) <= now);
  if (due !== undefined) expire(state, due, now);
  const ledger = ledgerIn(state);
  if (ledger.finished < ledger.scanned) state.put(LEDGER, removeErased(state, ledger));
  else if (ledger.scanned < ledger.erasures) state.put(LEDGER, scanEvents(state, ledger));
}

export function historyStatus(state: StateReader): HistoryStatus {
  const logs = logsIn(state);
  const next = Math.min(...logs.map((log) => nextExpiryOf(state, log)));
  return { ...ledgerIn(state), logs, nextExpiry: Number.isFinite(next) ? next : null };
}

/** When the oldest row of a class may be removed. */
function nextExpiryOf(state: StateReader, log: ClassLog): number {
  const isKept = log.keepMs === null && log.swept >= log.dropped;
  const [oldest] = isKept ? [] : entriesIn(state, log, log.swept, log.last);
  return oldest === undefined ? Number.POSITIVE_INFINITY : expiryOf(log, ...oldest);
}

function expiryOf({ dropped, keepMs }: ClassLog, position: number, [, at]: StoredEntry): number {
  return position <= dropped ? 0 : at + (keepMs ?? Number.POSITIVE_INFINITY);
}

/** Removes the oldest entries of a class, as far as they are dropped or expired. */
function expire(state: StateWriter, log: ClassLog, now: number): void {
  let [swept, rows, length] = [log.swept, 0, 0];
  for (const [position, entry] of entriesIn(state, log, log.swept, log.last)) {
    if (expiryOf(log, position, entry) > now) break;
    removeEntry(state, log.class, entry[0], position);
    swept = position;
    length += lengthOf(entry);
    if (++rows === STEP_ROWS || length >= STEP_LENGTH) break;
  }
  saveLog(state, { ...log, swept, dropped: Math.max(log.dropped, swept) });
}

/** Removes the erased events among the next ones. */
function scanEvents(state: StateWriter, { scan, ...ledger }: Ledger): Ledger {
  const [erasure, from, last] = scan ?? [ledger.erasures, 0, keptIn(state)[1]];
  const next = eraseEvents(state, [from, last], erasedEventsIn(state, ledger));
  return next > last ? { ...ledger, scanned: erasure } : { ...ledger, scan: [erasure, next, last] };
}

/** Returns a function that tells whether a tombstone hides the event of an object with a number. */
export function erasedEventsIn(state: StateReader, ledger: Ledger): (object: string, number: number) => boolean {
  const tombstoneOf = tombstonesIn(state, ledger);
  return (object, number) => number <= (tombstoneOf(object)?.[2] ?? 0);
}

/** Removes the entries of the oldest erasures whose events are removed, and then their tombstones. */
function removeErased(state: StateWriter, ledger: Ledger): Ledger {
  let { finished } = ledger;
  for (let rows = 0; finished < ledger.scanned && rows < STEP_ROWS; rows++) {
    beginStep();
    const object = state.get(erasureKey(finished + 1)) as string;
    const [latest, position] = state.get(tombstoneKey(object)) as Tombstone;
    const prefix = objectHistoryPrefix(object);
    for (const [key] of state.entries({ prefix, to: objectHistoryKey(object, position) })) {
      if (rows++ === STEP_ROWS) return { ...ledger, finished };
      removeEntry(state, classIn(object), idIn(object), integerAt(key, prefix.length));
    }
    blindDelete(state, erasureKey(++finished));
    // A later erasure of the same object has replaced the tombstone, and still needs it.
    if (latest === finished) blindDelete(state, tombstoneKey(object));
  }
  return { ...ledger, finished };
}
